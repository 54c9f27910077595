import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { concatBytes } from '../base/bytes.ts';
import { readDumpParts, writeDumpFile } from '../daemon/maintenance/dump-file.ts';
import type { RaftConfState, SnapshotHeader } from '../gen/ringfs/v1/raft.ts';
import { encodeDump } from '../server/meta/maintenance/dump-format.ts';
import { MaintenanceError } from '../server/meta/maintenance/errors.ts';
import { SnapshotRefusedError } from '../server/meta/raft/errors.ts';
import { encodeSnapshot, type Row, readHeader, readRows } from '../server/meta/raft/snapshot-stream.ts';
import { CliError } from '../text/cli-error.ts';

/**
 * A survey is what the other servers must know of one server for their migration: the old and the
 * new name of each of its blocks, and its metadata. FORMAT.md describes the file.
 */

export interface BlockName {
  readonly oldName: Uint8Array;
  readonly newName: Uint8Array;
}

/** The last entry in the log of a server. */
export interface LogEnd {
  readonly index: number;
  readonly term: number;
  /** The highest term that the server has seen. */
  readonly currentTerm: number;
  /** Entries that the old release had not applied yet. */
  readonly unapplied: number;
  readonly members: RaftConfState;
}

export interface SurveyHead {
  readonly clusterId: string;
  readonly serverId: string;
  readonly blocks: number;
  /** SHA-256 of the old names of all blocks. */
  readonly blocksDigest: string;
  /** Absent if the server has no usable metadata. */
  readonly end?: LogEnd;
  /** Why its metadata is not usable. */
  readonly damage?: string;
}

export interface Survey {
  /** The file or the data directory. */
  readonly source: string;
  readonly head: SurveyHead;
  eachName(visit: (name: BlockName) => Promise<void>): Promise<void>;
  /** The old rows as of `head.end`. */
  eachRow(visit: (row: Row) => Promise<void>): Promise<void>;
}

/** `format_version` in the header. It is no version of rows, so no program takes it for a dump. */
const SURVEY_FORMAT = 0;
/** The first byte of a key in the file. */
const TAG = { head: 0x68, name: 0x6e, row: 0x72 } as const;

export async function sumOfNames(
  names: AsyncIterable<BlockName>,
): Promise<Pick<SurveyHead, 'blocks' | 'blocksDigest'>> {
  const digest = createHash('sha256');
  let blocks = 0;
  for await (const { oldName } of names) {
    digest.update(oldName);
    blocks++;
  }
  return { blocks, blocksDigest: digest.digest('hex') };
}

/** The content of a survey of a directory on this machine. */
export interface SurveyContent {
  readonly head: SurveyHead;
  names(): AsyncIterable<BlockName>;
  rows(): AsyncIterable<Row> | Iterable<Row>;
}

export function surveyOf(source: string, content: SurveyContent): Survey {
  return {
    source,
    head: content.head,
    async eachName(visit) {
      for await (const name of content.names()) await visit(name);
    },
    async eachRow(visit) {
      for await (const row of content.rows()) await visit(row);
    },
  };
}

/** Returns the number of bytes. Throws CliError if the file exists. */
export function writeSurvey(file: string, content: SurveyContent): Promise<number> {
  const { clusterId, serverId: from } = content.head;
  const header: SnapshotHeader = { clusterId, from, term: 0, meta: undefined, formatVersion: SURVEY_FORMAT };
  const tagged = (tag: number, key: Uint8Array): Uint8Array => concatBytes([Uint8Array.of(tag), key]);
  async function* rows(): AsyncIterable<Row> {
    yield [Uint8Array.of(TAG.head), Buffer.from(JSON.stringify(content.head))];
    for await (const { oldName, newName } of content.names()) yield [tagged(TAG.name, oldName), newName];
    for await (const [key, value] of content.rows()) yield [tagged(TAG.row, key), value];
  }
  return writeDumpFile(file, encodeDump(encodeSnapshot(header, rows())));
}

/** Reads the whole file once, to check it. Throws CliError. */
export async function openSurvey(file: string): Promise<Survey> {
  let head: SurveyHead | undefined;
  await eachTagged(file, TAG.head, async ([, value]) => {
    head = JSON.parse(new TextDecoder().decode(value)) as SurveyHead;
  });
  if (head === undefined) throw noSurvey(file, 'it has no head');
  return {
    source: file,
    head,
    eachName: (visit) => eachTagged(file, TAG.name, ([oldName, newName]) => visit({ oldName, newName })),
    eachRow: (visit) => eachTagged(file, TAG.row, visit),
  };
}

const noSurvey = (file: string, why: string): CliError =>
  new CliError(
    `${file} is no usable survey: ${why}`,
    'name a file that this command has written: ringfs migrate --data DIR --survey FILE',
  );

async function eachTagged(file: string, tag: number, visit: (row: Row) => Promise<void>): Promise<void> {
  if (!existsSync(file)) throw noSurvey(file, 'there is no such file');
  const parts = readDumpParts(file);
  try {
    if ((await readHeader(parts)).formatVersion !== SURVEY_FORMAT) throw noSurvey(file, 'it is a dump');
    await readRows(parts, async (rows) => {
      for (const [key, value] of rows) if (key[0] === tag) await visit([key.subarray(1), value]);
    });
  } catch (error) {
    if (!(error instanceof MaintenanceError || error instanceof SnapshotRefusedError)) throw error;
    throw noSurvey(file, 'it is incomplete, damaged or another kind of file');
  } finally {
    await parts.return?.();
  }
}

/**
 * One survey for each server, from directories of this machine and from files. Throws CliError if
 * two contradict each other, or if one is of another cluster.
 */
export async function joinSurveys(
  clusterId: string,
  local: readonly Survey[],
  files: readonly string[],
): Promise<readonly Survey[]> {
  const surveys = [...local];
  for (const file of files) surveys.push(await openSurvey(file));
  const byServer = new Map<string, Survey>();
  for (const survey of surveys) {
    const { source, head } = survey;
    if (head.clusterId !== clusterId) {
      throw new CliError(
        `${source} is of the cluster '${head.clusterId}', not of '${clusterId}'`,
        'leave it out',
      );
    }
    const first = byServer.get(head.serverId) ?? survey;
    byServer.set(head.serverId, first);
    if (isDeepStrictEqual(essence(first.head), essence(head))) continue;
    throw new CliError(
      `${source} and ${first.source} differ: server ${head.serverId} has run since its survey`,
      'stop all servers, make all surveys again, and use only those',
    );
  }
  return [...byServer.values()];
}

const essence = ({ blocksDigest, end }: SurveyHead): unknown[] => [
  blocksDigest,
  end?.index,
  end?.term,
  end?.currentTerm,
];
