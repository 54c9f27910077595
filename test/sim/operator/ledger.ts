import type { OperatorWorld } from './world.ts';

/**
 * Programs append lines to files. Each line is unique, and names the file that it is meant for. So
 * the content of the tree shows which writes it has, and whether they are in the right place.
 */
export interface Line {
  /** The name of the file, without its directory. */
  readonly name: string;
  readonly number: number;
  readonly text: string;
}

/** What a mount has told the program that wrote a line. */
export type Promised =
  /** fsync has returned. The log has the line at `index` or before. */
  | { readonly kind: 'synced'; readonly index: number }
  /** close has returned. `isPending` tells whether the mount still waits for the cluster. */
  | { readonly kind: 'closed'; readonly isPending: () => boolean };

/** A file as a new mount finds it. */
export interface FoundFile {
  readonly path: string;
  readonly ino: number;
  /**
   * Undefined: it cannot be read, because the operator went back to before a deletion of its
   * blocks.
   */
  readonly content: string | undefined;
}

/** The name that a file was made under. A temporary file and a conflict copy begin with it. */
const nameIn = (path: string): string | undefined => /\/(f\d+)[^/]*$/.exec(path)?.[1];

/** The promises of the mounts to their programs, less those that the operator has given up. */
export class Ledger {
  readonly #world: OperatorWorld;
  readonly #lines = new Map<string, Line>();
  readonly #promises = new Map<Line, Promised>();
  /** Lines that a program has tried to delete or replace. */
  readonly #deleted = new Set<Line>();
  readonly #namesOfInodes = new Map<number, string>();
  #names = 0;

  constructor(world: OperatorWorld) {
    this.#world = world;
  }

  newName(): string {
    return `f${++this.#names}`;
  }

  newLine(name: string, bytes: number): Line {
    const number = ++this.#world.counts.records;
    const line = { name, number, text: `${name} ${number} `.padEnd(bytes, '.') };
    this.#lines.set(line.text, line);
    return line;
  }

  promise(line: Line, promised: Promised): void {
    this.#world.trace(`line ${line.number} of ${line.name} is ${promised.kind}`);
    this.#promises.set(line, promised);
  }

  /** A program deletes the lines that the file has so far, except `kept`. */
  deletes(name: string, kept?: Line): void {
    for (const line of this.#lines.values()) if (line.name === name && line !== kept) this.#deleted.add(line);
  }

  /** No number names two files, in whatever epochs. */
  sawInode(ino: number, name: string): void {
    const before = this.#namesOfInodes.get(ino) ?? name;
    this.#world.expect(before === name, 'inode', `inode ${ino} was ${before}, and is ${name} now`);
    this.#namesOfInodes.set(ino, name);
  }

  /** The lines that are durable now, and in the log up to `index`. */
  synced(index = Number.POSITIVE_INFINITY): Line[] {
    return [...this.#promises].flatMap(([line, told]) =>
      told.kind === 'synced' && told.index <= index ? [line] : [],
    );
  }

  /**
   * The operator goes on from metadata that has the lines `kept`. This gives up all others, except
   * those that a mount has not handed over yet.
   */
  goBackTo(kept: readonly Line[]): void {
    const before = this.#promises.size;
    for (const [line, told] of this.#promises) {
      if (told.kind === 'synced' || !told.isPending()) this.#promises.delete(line);
    }
    for (const line of kept) this.#promises.set(line, { kind: 'synced', index: 0 });
    this.#world.counts.givenUp += Math.max(0, before - this.#promises.size);
  }

  /**
   * Compares the whole tree with the promises. All replicas must have it, so its lines are durable.
   */
  check(files: readonly FoundFile[]): void {
    const found = new Set(files.flatMap((file) => this.#linesIn(file)));
    for (const { path, content } of files) if (content === undefined) this.deletes(nameIn(path) ?? '');
    for (const [line, { kind }] of this.#promises) {
      const { name, number } = line;
      const isKept = found.has(line) || this.#deleted.has(line);
      this.#world.expect(isKept, `${kind}-lost`, `line ${number} of ${name} was ${kind}, and is in no file`);
    }
    this.#promises.clear();
    for (const line of found) this.#promises.set(line, { kind: 'synced', index: 0 });
  }

  #linesIn({ path, ino, content = '' }: FoundFile): Line[] {
    const world = this.#world;
    // A line that was given up may have left a hole.
    const texts = content.split(/[\n\0]+/).filter((text) => text !== '');
    const lines = texts.flatMap((text) => this.#lines.get(text) ?? []);
    world.expect(lines.length === texts.length, 'content', `${path} has bytes that no program has written`);
    world.expect(new Set(lines).size === lines.length, 'content', `${path} has a line twice`);
    const name = nameIn(path) ?? lines[0]?.name;
    const stray = lines.find((line) => line.name !== name);
    world.expect(stray === undefined, 'stray-write', `${path} has line ${stray?.number} of ${stray?.name}`);
    if (name !== undefined) this.sawInode(ino, name);
    return lines;
  }
}
