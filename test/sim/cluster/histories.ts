import type { FileInput, FileOutput } from '../../support/oracles/file-model.ts';
import { FILE_READS, fileModel, placesIn } from '../../support/oracles/file-model.ts';
import {
  checkLinearizable,
  type Operation,
  type SequentialModel,
} from '../../support/oracles/linearizability.ts';
import { type LockInput, type LockOutput, lockModel } from '../../support/oracles/lock-model.ts';
import { TREE_READS, type TreeInput, type TreeOutput, treeModel } from '../../support/oracles/tree-model.ts';
import { Violation } from '../harness/world.ts';
import type { SimWorld } from './world.ts';

export type Input = FileInput | TreeInput | LockInput;
export type Output = FileOutput | TreeOutput | LockOutput;

interface Record extends Operation<Input, Output> {
  readonly part: string;
}

/** An operation in progress. If it never ends, its outcome is unknown. */
export interface OpenOperation {
  /** The time of the call. */
  readonly call: number;
  /**
   * Ends the operation with its answer. Returns a function that puts the answer in doubt: a client
   * that works ahead may die before the cluster has its changes.
   */
  end(output: Output, hint?: number): () => void;
  /** Ends the operation without a known outcome. It may take effect later. */
  unknown(): void;
  /** Removes the operation, which had no effect. Only the inode numbers in `seen` stay. */
  forget(seen?: Output): void;
}

/** The operations of all clients, in independent parts: groups of directories, trees, and locks. */
export class Histories {
  readonly #world: SimWorld;
  readonly #done = new Set<Record>();
  readonly #open = new Map<number, Record>();
  /** Files whose create was answered. */
  readonly #created = new Set<string>();

  /** By part: replays, and whether each has changed the tree in a way that no model has. */
  readonly #replays: { readonly part: string; readonly at: number; readonly diverges: () => boolean }[] = [];

  constructor(world: SimWorld) {
    this.#world = world;
  }

  begin(part: string, client: string, input: Input, call = this.#world.moment()): OpenOperation {
    const world = this.#world;
    const id = world.moment();
    const record = { part, client, input, call, output: undefined, ret: Number.POSITIVE_INFINITY };
    this.#open.set(id, record);
    return {
      call,
      end: (output, hint) => {
        this.#open.delete(id);
        const ret = world.moment();
        world.counts.operations += 1;
        world.trace(`${client} ${show(input)} = ${show(output)}${hint === undefined ? '' : ` at ${hint}`}`);
        const answered = { ...record, output, ret, ...(hint === undefined ? {} : { hint }) };
        this.#done.add(answered);
        const created = createdFile(input, output);
        if (created !== undefined) this.#created.add(created);
        return () => {
          world.trace(`${client} ${show(input)} is in doubt`);
          this.#done.delete(answered);
          if (!isRead(input) && output !== 'refused') {
            this.#done.add({ ...record, input: withNumber(input, output) });
          }
          if (isOfFiles(part)) this.#keepNumbers(record, output as FileOutput);
        };
      },
      unknown: () => {
        this.#open.delete(id);
        this.#done.add(record);
        world.counts.unknownOutcomes += 1;
        world.trace(`${client} ${show(input)} = ?`);
      },
      forget: (seen) => {
        this.#open.delete(id);
        if (seen !== undefined && isOfFiles(part)) this.#keepNumbers(record, seen as FileOutput);
      },
    };
  }

  /** Other clients use the inode numbers in an answer, even if the answer is in doubt later. */
  #keepNumbers(record: Record, output: FileOutput): void {
    for (const [path, file] of placesIn(record.input as FileInput, output)) {
      if (!this.#created.has(file)) this.#done.add({ ...record, input: { kind: 'identify', path, file } });
    }
  }

  /**
   * A replay of changes of `part` begins. The models know no conflict names and no second number of
   * an inode. So if the replay `diverges`, the history of the part is checked only up to here.
   */
  replaying(part: string, diverges: () => boolean): void {
    this.#replays.push({ part, at: this.#world.moment(), diverges });
  }

  /** The operation as it was known when the history of its part ended. */
  #untilReplay(record: Record): Record[] {
    const end = this.#replays.find(({ part, diverges }) => part === record.part && diverges())?.at;
    if (end === undefined || record.ret < end) return [record];
    if (record.call > end || isRead(record.input)) return [];
    const { part, client, input, call, output } = record;
    const numbered = output === undefined ? input : withNumber(input, output);
    return [{ part, client, input: numbered, call, output: undefined, ret: Number.POSITIVE_INFINITY }];
  }

  /** Reports an error that no caller should get. */
  broken(client: string, error: unknown): void {
    const why = error instanceof Error ? error.stack : String(error);
    this.#world.fail(new Violation('client', `${client}: ${why}`, { cause: error }));
  }

  /** Searches for an order of the operations of each part. */
  check(): void {
    const parts = new Map<string, Record[]>();
    for (const record of [...this.#done, ...this.#open.values()].flatMap((each) => this.#untilReplay(each))) {
      const part = parts.get(record.part) ?? [];
      part.push(record);
      parts.set(record.part, part);
    }
    for (const [part, records] of parts) {
      if (isOfFiles(part)) {
        this.#checkPart(part, fileModel, records as Operation<FileInput, FileOutput>[]);
      } else if (part.startsWith('tree')) {
        this.#checkPart(part, treeModel, records as Operation<TreeInput, TreeOutput>[]);
      } else {
        this.#checkPart(part, lockModel, records as Operation<LockInput, LockOutput>[]);
      }
    }
  }

  #checkPart<S, I, O>(
    part: string,
    model: SequentialModel<S, I, O>,
    operations: readonly Operation<I, O>[],
  ): void {
    const { verdict, steps, order, stuck } = checkLinearizable(model, operations);
    this.#world.trace(`${part}: ${operations.length} operations, ${verdict} in ${steps} steps`);
    if (verdict === 'unknown') this.#world.counts.undecided += 1;
    if (verdict !== 'violation') return;
    const line = ({ client, input, output, call, ret }: Operation<I, O>): string =>
      `[${call}, ${ret}] ${client} ${show(input)} = ${output === undefined ? '?' : show(output)}`;
    const message = [
      `no order explains ${part}. The longest possible beginning is:`,
      ...order.slice(-12).map(line),
      'None of these operations can come next:',
      ...stuck.map(line),
    ];
    this.#world.fail(new Violation('linearizability', message.join('\n  ')));
  }
}

const isOfFiles = (part: string): boolean => part.startsWith('files');

const createdFile = (input: Input, output: Output): string | undefined =>
  input.kind === 'create' && typeof output === 'object' && 'file' in output ? output.file : undefined;

/** Other clients may know the number of a file whose making is in doubt. */
function withNumber(input: Input, output: Output): Input {
  const file = createdFile(input, output);
  return file === undefined ? input : ({ ...input, file } as Input);
}

export const isRead = ({ kind }: Input): boolean => FILE_READS.has(kind) || TREE_READS.has(kind);

function show(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  return Object.entries(value)
    .map(([name, field]) =>
      name === 'kind' || name === 'error' ? String(field) : `${name} ${String(field)}`,
    )
    .join(' ');
}
