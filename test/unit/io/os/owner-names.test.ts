import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { entryOf, idOf } from '../../../../src/io/os/owner-names.ts';

const GETENT = `#!/bin/sh
case $1:$3 in
  passwd:ann) echo 'ann:x:4001:4002::/home/ann:/bin/sh' ;;
  group:staff) echo 'staff:x:50:ann' ;;
  *:broken) exit 1 ;;
  *:hung) exec /bin/sleep 60 ;;
  *) exit 2 ;;
esac
`;

describe('the user database', () => {
  const env = { PATH: mkdtempSync(path.join(tmpdir(), 'getent-')) };
  writeFileSync(path.join(env.PATH, 'getent'), GETENT, { mode: 0o700 });
  after(() => rmSync(env.PATH, { recursive: true }));

  it('gives the entry of a name, and nothing for an unknown one', () => {
    assert.deepEqual(entryOf('passwd', 'ann', env), ['ann', 'x', '4001', '4002', '', '/home/ann', '/bin/sh']);
    assert.deepEqual([idOf('group', 'staff', env), idOf('passwd', 'staff', env)], [50, undefined]);
  });

  it('does not call a name unknown when it fails or hangs', () => {
    const failure = (message: RegExp): object => ({ name: 'UserDatabaseError', message });
    assert.throws(() => entryOf('passwd', 'broken', env), failure(/has failed: .*status 1/));
    assert.throws(() => entryOf('passwd', 'hung', env), failure(/has not answered within 3 s/));
  });
});
