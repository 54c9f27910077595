import assert from 'node:assert/strict';
import { it } from 'node:test';

const MODULE = new URL('../../support/processes/free-ports.js', import.meta.url);

it('test processes that want the same range of ports get different ports', async () => {
  // Each copy of the module stands for a process. They have the same pid.
  const copies = await Promise.all([1, 2, 3].map((copy) => import(`${MODULE}?${copy}`)));
  const ports: number[] = [];
  for (let i = 0; i < 100; i++) {
    for (const { freePorts } of copies) ports.push(await freePorts(1));
  }
  assert.equal(new Set(ports).size, ports.length);
});
