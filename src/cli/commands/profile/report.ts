import {
  addSums,
  noSums,
  type ProfileRow,
  type ProfileWindow,
  type Sums,
  type TimedOperation,
  type Whose,
} from '../../../../mount/profile/tally.ts';
import { formatBytes, numbered, plainTable } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';

/** What `ringfs profile` prints. Everything is sorted by the time that programs have waited. */

type Named<T> = T & { readonly user: string | null };
type OperationSums = Sums & { readonly operation: string };
type ProcessSums = Named<Whose> & Sums & { readonly operations: readonly OperationSums[] };

export interface ProfileReport {
  readonly mount: string;
  readonly seconds: number;
  readonly operations: readonly OperationSums[];
  readonly processes: readonly ProcessSums[];
  readonly slowest: readonly Named<TimedOperation>[];
  readonly waiting: readonly Named<TimedOperation>[];
}

/** Lines of each table, except that of the operations. JSON has all. */
const PROGRAMS_SHOWN_MAX = 10;
const SINGLE_SHOWN_MAX = 5;

/** To microseconds. */
const rounded = (ms: number): number => Math.round(ms * 1000) / 1000;

/** The sums of the items that have the same key, largest total first. */
function grouped<T extends Sums>(
  items: readonly T[],
  keyOf: (item: T) => string,
): { readonly first: T; readonly all: readonly T[]; readonly sums: Sums }[] {
  const groups = new Map<string, { first: T; all: T[]; sums: Sums }>();
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? { first: item, all: [], sums: noSums() };
    groups.set(keyOf(item), group);
    group.all.push(item);
    addSums(group.sums, item);
  }
  for (const { sums } of groups.values()) {
    sums.totalMs = rounded(sums.totalMs);
    sums.maxMs = rounded(sums.maxMs);
  }
  return [...groups.values()].sort((a, b) => b.sums.totalMs - a.sums.totalMs);
}

const byOperation = (rows: readonly OperationSums[]): OperationSums[] =>
  grouped(rows, ({ operation }) => operation).map(({ first, sums }) => ({
    operation: first.operation,
    ...sums,
  }));

export function profileReport(
  mount: string,
  { ms, rows, slowest, waiting }: ProfileWindow,
  userOf: (uid: number) => string,
): ProfileReport {
  const user = ({ uid }: Whose): string | null => (uid === null ? null : userOf(uid));
  const named = (one: TimedOperation): Named<TimedOperation> => ({
    ...one,
    ms: rounded(one.ms),
    user: user(one),
  });
  const processes = grouped<ProfileRow>(rows, ({ pid, uid, program }) => `${pid} ${uid} ${program}`).map(
    ({ first, all, sums }) => {
      const { pid, program, uid } = first;
      return { pid, program, uid, user: user(first), ...sums, operations: byOperation(all) };
    },
  );
  return {
    mount,
    seconds: Math.round(ms) / 1000,
    operations: byOperation(rows),
    processes,
    slowest: slowest.map(named),
    waiting: waiting.map(named),
  };
}

function timeOf(ms: number): string {
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`;
  return `${ms.toFixed(ms < 10 ? 2 : 0)} ms`;
}

const bytesOf = ({ bytes }: Sums): string => (bytes === 0 ? '-' : formatBytes(bytes));

const errorsOf = ({ errors }: Sums): string =>
  Object.entries(errors)
    .map(([errno, count]) => `${count} ${errno}`)
    .join(', ') || '-';

/** The most urgent comes first, because a small terminal cuts the end. */
export function profileLines(report: ProfileReport): readonly string[] {
  const { mount, seconds, operations, processes, slowest, waiting } = report;
  const count = operations.reduce((sum, each) => sum + each.count, 0);
  const waits = waiting.length === 0 ? '' : `, ${waiting.length} waiting`;
  const tables = [
    singleLines('waiting', 'for at least', waiting),
    operationLines(operations, seconds),
    programLines(processes),
    singleLines('slowest', 'time', slowest),
  ];
  return [
    `${printable(mount)}: ${numbered(count, 'operation')} in ${seconds.toFixed(1)} s${waits}`,
    ...tables.filter(({ length }) => length > 1).flatMap((lines) => ['', ...lines]),
  ].map((line) => line.trimEnd());
}

const operationLines = (operations: readonly OperationSums[], seconds: number): readonly string[] =>
  plainTable(
    ['operation', 'count', 'per s', 'total', 'mean', 'max', 'data', 'errors'],
    operations.map((each) => [
      each.operation,
      each.count,
      (each.count / Math.max(seconds, 0.001)).toFixed(0),
      timeOf(each.totalMs),
      timeOf(each.totalMs / each.count),
      timeOf(each.maxMs),
      bytesOf(each),
      errorsOf(each),
    ]),
  );

/** A build starts thousands of short processes, so those of one program and user share a line. */
function programLines(processes: readonly ProcessSums[]): readonly string[] {
  const programs = grouped(processes, ({ uid, program }) => `${uid} ${program}`);
  return plainTable(
    ['program', 'pid', 'user', 'count', 'total', 'max', 'data', 'mostly in'],
    programs
      .slice(0, PROGRAMS_SHOWN_MAX)
      .map(({ first, all, sums }) => [
        first.program ?? '-',
        all.length === 1 ? (first.pid ?? '-') : numbered(all.length, 'process', 'processes'),
        first.user ?? '-',
        sums.count,
        timeOf(sums.totalMs),
        timeOf(sums.maxMs),
        bytesOf(sums),
        byOperation(all.flatMap(({ operations }) => operations))[0]?.operation ?? '-',
      ]),
  );
}

const singleLines = (
  title: string,
  time: string,
  list: readonly Named<TimedOperation>[],
): readonly string[] =>
  plainTable(
    [title, time, 'inode', 'program', 'pid', 'user'],
    list
      .slice(0, SINGLE_SHOWN_MAX)
      .map(({ operation, ms, ino, program, pid, user }) =>
        [operation, timeOf(ms), ino, program, pid, user].map((cell) => cell ?? '-'),
      ),
  );
