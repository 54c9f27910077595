import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { MetaObserver } from '../../../src/client/meta/meta-observer.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import { MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';

const ADVICE = /the server at \S+ runs a RingFS before 0\.4\.0.*upgrade it/;

/** Servers decode requests as RingFS 0.3.0 does. */
function dropLaterRequests(t: TestContext): void {
  const { decode } = MetaRequest;
  t.mock.method(MetaRequest, 'decode', (...args: Parameters<typeof decode>) => {
    const request = decode(...args);
    return request.body?.$case === 'releasesFinished' ? { ...request, body: undefined } : request;
  });
}

function atLevelFive() {
  const cluster = new MetaCluster({ level: LEVEL.safetyNets });
  const { network, timers, logger, members } = cluster;
  const observer = new MetaObserver(
    { connector: network.connector('b1'), timers, random: seededRandom(1), logger },
    { addresses: members.map(({ address }) => address), name: 'b1', clusterId: '' },
  );
  const client = cluster.client('m');
  return {
    client,
    askAsClient: () => timers.resolve(client.getattr(ROOT_INO)),
    askAsBlockNode: () => timers.resolve(observer.topology()),
  };
}

describe('a leader below the level of the last release', () => {
  it('serves clients and block nodes if it is of that release', async () => {
    const { askAsClient, askAsBlockNode } = atLevelFive();
    assert.equal((await askAsClient()).ino, ROOT_INO);
    await askAsBlockNode();
  });

  it('is refused with advice if it is older', async (t) => {
    dropLaterRequests(t);
    const { client, askAsClient, askAsBlockNode } = atLevelFive();
    await assert.rejects(askAsBlockNode(), { name: 'ReportRefused', message: ADVICE });
    await assert.rejects(askAsClient(), { code: 'ETIMEDOUT' });
    assert.match(client.connectionProblem ?? '', ADVICE);
  });
});
