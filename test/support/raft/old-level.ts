import type { TestContext } from 'node:test';
import { rowsVersionOf } from '../../../src/core/namespace/level.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';

/** New clusters of the test begin at `level`, as with an old release. A later leader raises it. */
export function makeClustersAt(t: TestContext, level: number): void {
  const { encode } = Command;
  t.mock.method(Command, 'encode', (...[{ body }, writer]: Parameters<typeof encode>) => {
    if (body?.$case !== 'initCluster') return encode({ body }, writer);
    const old = { formatVersion: rowsVersionOf(level), ...(level === 1 && { identity: undefined }) };
    return encode({ body: { ...body, value: { ...body.value, ...old } } }, writer);
  });
}
