import { createInterface } from 'node:readline/promises';
import { readInvitation, type Welcome } from '../admin/invitations/redeem.ts';
import { decodeTextFile, TextFileError } from '../base/text-file.ts';
import type { Invitation } from '../io/tls/invitation.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { warn } from '../text/terminal-text.ts';

/** How an invitation reaches `ringfs join`. Every user of a machine can see an argument. */

/** Far more than an invitation, so that a wrong pipe ends with an error. */
const INPUT_BYTES_MAX = 65_536;

async function askForInvitation(): Promise<string> {
  // The terminal edits the line itself. The control codes of readline would be masked.
  const terminal = createInterface({ input: process.stdin, output: process.stderr, terminal: false });
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  return await Promise.race([terminal.question('Invitation: '), closed]).finally(() => terminal.close());
}

/** Throws CliError. */
async function textOfInput(): Promise<string> {
  if (process.stdin.isTTY) return await askForInvitation();
  let bytes = Buffer.alloc(0);
  for await (const part of process.stdin) {
    bytes = Buffer.concat([bytes, part as Buffer]);
    if (bytes.length > INPUT_BYTES_MAX) throw new CliError('standard input is too long for an invitation');
  }
  try {
    return decodeTextFile(bytes);
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error;
    throw new CliError(`standard input has no invitation: ${error.message}`);
  }
}

/** People paste a whole command, and files have comments. */
export function invitationIn(input: string): string {
  const text = input.replaceAll(/^\s*#.*$/gm, '').trim();
  if (text === '') {
    throw usageError(
      'the invitation is missing',
      'paste it at the prompt, or write: ringfs join [DIR] <FILE; a server makes one with: ringfs invite',
    );
  }
  return /^(?:sudo\s+)?\S*ringfs\s+join\s+(.*?)(?:\s+\/.*)?$/s.exec(text)?.[1] ?? text;
}

/** Asks on a terminal, and otherwise reads a pipe or a file. Throws CliError. */
export const invitationOfInput = async (): Promise<Invitation> =>
  readInvitation(invitationIn(await textOfInput()));

/** Throws CliError. */
export const invitationOfArgument = (word: string): Invitation => readInvitation(invitationIn(word));

/**
 * For an argument. The theft of a single use makes the rightful join fail, and so is noticed. The
 * theft of one of several uses is not. Throws CliError.
 */
export function refuseReusable({ kind }: Invitation, { usesMax = 1 }: Welcome): void {
  if (usesMax === 1) return;
  throw usageError(
    `this invitation works ${usesMax} times, so it must not be an argument, which every user can see`,
    `run: ringfs join${kind === 'client' ? ' DIR' : ''}, and paste it at the prompt, or add <FILE`,
  );
}

/** For an argument that the command has not used up. */
export function warnOfArgument({ id }: Invitation): void {
  warn(
    `other users of this machine may have seen the invitation; if it is still open, end it on a server: ringfs invite revoke ${id}`,
  );
}
