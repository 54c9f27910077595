import { spawn } from 'node:child_process';
import { basename } from 'node:path';
import { MountError } from '../mount-point.ts';
import { programEnvironment } from '../system-programs.ts';

/** The number under which the program inherits `fd`. */
export const INHERITED_FD = 3;

export interface MountProgramOptions {
  readonly fd: number;
  readonly directory: string;
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** Runs mount(8) or fusermount3(1) to its end. Throws MountError with the program's message. */
export function runMountProgram(
  program: string,
  args: readonly string[],
  { fd, directory, cwd, env }: MountProgramOptions,
): Promise<void> {
  const name = basename(program);
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      cwd,
      stdio: ['ignore', 'ignore', 'pipe', fd],
      env: { ...programEnvironment(), ...env },
    });
    let output = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
    child.on('error', (error) =>
      reject(new MountError('failed', `${name} cannot be run: ${error.message}`, { cause: error })),
    );
    child.on('close', (code) => {
      const reason = output.replaceAll(`${program}: `, '').trim() || `exit code ${code}`;
      if (code === 0) resolve();
      else reject(new MountError('failed', `${name} refused ${directory}: ${reason}`));
    });
  });
}
