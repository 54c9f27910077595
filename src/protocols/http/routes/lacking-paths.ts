import { textOf } from '../../../client/files/file-info.ts';
import { GATEWAY_DENIED_PATHS_MAX } from '../limits.ts';

const NOTE = 'NOT-INCLUDED';

/** What a ZIP file lacks because its reader may not read it. */
export class LackingPaths {
  readonly #paths: string[] = [];
  #count = 0;
  /** The names of members that the note could collide with. */
  readonly #taken = new Set<string>();

  add(path: Uint8Array): void {
    if (++this.#count <= GATEWAY_DENIED_PATHS_MAX) this.#paths.push(textOf(path));
  }

  avoid(member: Uint8Array): void {
    const name = textOf(member);
    if (name.startsWith(NOTE) && !name.includes('/')) this.#taken.add(name);
  }

  /** The member that lists the paths. Undefined if nothing is lacking. */
  note(): { readonly name: string; readonly input: string } | undefined {
    if (this.#count === 0) return undefined;
    let name = `${NOTE}.txt`;
    for (let number = 2; this.#taken.has(name); number++) name = `${NOTE}-${number}.txt`;
    const more = this.#count - this.#paths.length;
    const lines = [
      'This archive lacks these files and folders, because permission to read them was denied:',
      '',
      ...this.#paths,
      ...(more === 0 ? [] : [`and ${more} more`]),
    ];
    return { name, input: `${lines.join('\n')}\n` };
  }
}
