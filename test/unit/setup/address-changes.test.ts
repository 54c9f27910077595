import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parse } from 'yaml';
import { hasNewAddress, parseChanges, withChanges } from '../../../src/setup/address-changes.ts';

const changed = (text: string, ...words: string[]): string => withChanges(text, parseChanges(words));

describe('new addresses in settings', () => {
  it('replace whole hosts, and keep ports, names of servers, comments and the name of the cluster', () => {
    const kept = '# was 10.0.0.1:7400\nid: a\ncluster-id: a=10.0.0.1:7400\nlisten: 0.0.0.0:7400\n';
    assert.equal(
      changed(
        `${kept}peers: a=10.0.0.1:7400,b=10.0.0.11:7400,c=110.0.0.1:1,d=A:7401\n`,
        '10.0.0.1=h1',
        'a=h2',
      ),
      `${kept}peers: a=h1:7400,b=10.0.0.11:7400,c=110.0.0.1:1,d=h2:7401\n`,
    );
    assert.equal(changed('SERVERS=a:1,a:2:/home', 'a:2=a:3'), 'SERVERS=a:1,a:3:/home');
  });

  it('stay valid YAML with IPv6', () => {
    const text = changed('advertise: a:1\njoin: a:1,b:1\n', 'a=fd00::1');
    assert.deepEqual(parse(text), { advertise: '[fd00::1]:1', join: '[fd00::1]:1,b:1' });
    assert.deepEqual(parse(changed(text, 'fd00::1=c')), { advertise: 'c:1', join: 'c:1,b:1' });
  });

  it('are recognized by a repeated command', () => {
    const changes = parseChanges(['a=b']);
    assert.ok(hasNewAddress('join: b:1', changes));
    assert.ok(!hasNewAddress('join: c:1', changes));
  });

  it('refuse wrong pairs, and those that a repetition would apply twice', () => {
    const wrong = [
      'a',
      'a=',
      'a=b=c',
      'a=b:1',
      'a=0.0.0.0',
      'a=b a=c',
      'a=b b=a',
      'a=b b:1=c:1',
      'a:1=b:1 b=c',
    ];
    for (const words of wrong) assert.throws(() => parseChanges(words.split(' ')), /address|port/, words);
  });
});
