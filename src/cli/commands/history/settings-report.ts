import type { Restored } from '../../../client/files/history/restoring.ts';
import { printable, warn } from '../../../text/terminal-text.ts';

/** Says what has become of the settings of replaced and removed directories. */
export function reportSettings({ settings = [] }: Restored): void {
  for (const { kind, name, path, problem } of settings) {
    const setting = printable(`the ${kind}${name === undefined ? '' : ` ${name}`} of ${path}`);
    if (problem !== undefined) warn(`${setting} no longer applies to that path: ${printable(problem)}`);
    else process.stdout.write(`kept ${setting}${kind === 'client' ? '; mount it again' : ''}\n`);
  }
}
