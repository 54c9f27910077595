import assert from 'node:assert/strict';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { POSIX_CASES } from './cases/all.ts';
import { type Capability, execute, type PosixCase } from './posix-case.ts';
import { type ToolCase, toolCases } from './tools.ts';

export interface PosixTarget {
  readonly label: string;
  /** A directory on the file system under test. Called when the tests run. */
  directory(): string;
  readonly lacks?: ReadonlySet<Capability>;
}

/**
 * The reason why a case cannot run on a file system that lacks these features; undefined if it can.
 */
export function reasonToSkip(
  posixCase: Pick<PosixCase, 'needs' | 'root'>,
  lacks: ReadonlySet<Capability>,
): string | undefined {
  const lacking = posixCase.needs?.find((need) => lacks.has(need));
  if (lacking !== undefined) return `no ${lacking} here`;
  if (posixCase.root === true && process.getuid?.() !== 0) return 'needs root';
  return undefined;
}

const installed = new Set<string>();

/** A case that lacks its program fails. A skip would leave the run green without it. */
export async function requirePrograms(programs: readonly string[]): Promise<void> {
  for (const program of programs) {
    if (installed.has(program)) continue;
    const { code } = await execute('sh', ['-c', `command -v ${program}`]);
    assert.equal(code, 0, `${program} is not installed; scripts/test.sh names its package`);
    installed.add(program);
  }
}

/**
 * The kernel reports the last close of a file after its process has ended. Without `unlinked-open`,
 * a removed file has a hidden name until then, and its directory is not empty.
 */
async function inDirectory(
  path: string,
  lacks: ReadonlySet<Capability>,
  run: (dir: string) => Promise<void>,
): Promise<void> {
  await mkdir(path, { mode: 0o755 });
  await run(path);
  await rm(path, { recursive: true, force: true, maxRetries: lacks.has('unlinked-open') ? 10 : 0 });
}

/** Defines one test for each case, with its own directory. */
export function definePosixSuite({ label, directory, lacks = new Set() }: PosixTarget): void {
  describe(`POSIX: ${label}`, () => {
    POSIX_CASES.forEach((posixCase, index) => {
      const skip = reasonToSkip(posixCase, lacks) ?? false;
      it(posixCase.name, { skip }, async () => {
        await requirePrograms(posixCase.commands ?? []);
        await inDirectory(join(directory(), `case-${index}`), lacks, (dir) => posixCase.run(dir));
      });
    });
  });
}

/** Defines one test for each common program. */
export function defineToolSuite(
  { label, directory, lacks = new Set() }: PosixTarget,
  cases: readonly ToolCase[] = toolCases,
): void {
  describe(`tools: ${label}`, () => {
    cases.forEach((toolCase, index) => {
      const skip = reasonToSkip(toolCase, lacks) ?? false;
      it(toolCase.name, { skip }, async () => {
        await requirePrograms(toolCase.requires);
        await inDirectory(join(directory(), `tool-${index}`), lacks, (dir) => toolCase.run(dir));
      });
    });
  });
}
