import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { describe, it } from 'node:test';
import { enabledSettings } from '../../../src/admin/gateway/next-settings.ts';
import { gatewayRisks } from '../../../src/admin/health/gateway-risks.ts';
import type { ServerReport } from '../../../src/admin/health/server-report.ts';
import { ServerCertificate } from '../../../src/daemon/cluster-gateway/server-certificate.ts';
import { expiresMsOf, issueWebCertificate, newWebAuthority } from '../../../src/io/tls/web-certificate.ts';

const DAY_MS = 86_400_000;
const NOW_MS = Date.UTC(2030, 0, 1);
const NONE = { settings: undefined, isLocked: false };
const made = enabledSettings(NONE, { names: ['files.example', '2001:db8::9'] }, NOW_MS);
const given = issueWebCertificate(newWebAuthority(NOW_MS), ['given.example'], NOW_MS);

describe('the settings of the gateway', () => {
  it('keep the authority and the names, until a flag replaces them', () => {
    const stored = { settings: { ...made, isEnabled: false }, isLocked: false };
    assert.deepEqual(enabledSettings(stored, { port: 9443 }, NOW_MS), { ...made, port: 9443 });
    const renewed = enabledSettings(stored, { newAuthority: true }, NOW_MS);
    assert.notEqual(renewed.privateKey, made.privateKey);
    assert.deepEqual(renewed.names, made.names);
  });

  it('take no private key for a part of the certificate', () => {
    const both = given.key + given.cert;
    const settings = enabledSettings(NONE, { certificate: { cert: both, key: both } }, NOW_MS);
    assert.deepEqual([settings.certificate, settings.isAuthority], [given.cert, false]);
  });

  it('refuse what browsers would, and the silent loss of an authority', () => {
    const change = { certificate: given };
    assert.throws(() => enabledSettings(NONE, change, NOW_MS + 91 * DAY_MS), /has ended/);
    assert.throws(() => enabledSettings(NONE, change, NOW_MS - 2 * DAY_MS), /not valid before/);
    assert.throws(() => enabledSettings(NONE, { certificate: newWebAuthority(NOW_MS) }, NOW_MS), /AltName/);
    assert.throws(() => enabledSettings(NONE, { ...change, names: ['x'] }, NOW_MS), /has its own names/);
    assert.throws(() => enabledSettings({ ...NONE, isLocked: true }, {}, NOW_MS), /does not open/);
  });
});

describe("a server's certificate", () => {
  it('comes from the authority, for its own hosts and the common ones', () => {
    const own = new ServerCertificate(['host1.', '10.0.0.1', '::1']).of(made, NOW_MS);
    const [leaf, authority] = [
      new X509Certificate(own.certificate.cert),
      new X509Certificate(made.certificate),
    ];
    assert.ok(leaf.checkIssued(authority) && leaf.verify(authority.publicKey) && !leaf.ca);
    for (const name of ['host1', 'files.example']) assert.equal(leaf.checkHost(name), name);
    for (const ip of ['10.0.0.1', '::1', '2001:db8::9']) assert.equal(leaf.checkIP(ip), ip);
    assert.equal(leaf.checkHost('host2'), undefined);
    assert.equal(own.expiresSec, undefined);
  });

  it('is renewed after a month, after the clock was set back, and for new names', () => {
    const own = new ServerCertificate(['host1']);
    const daysLeft = (day: number) =>
      (expiresMsOf(own.of(made, NOW_MS + day * DAY_MS).certificate.cert) - NOW_MS) / DAY_MS - day;
    assert.deepEqual([0, 29, 30, 3].map(daysLeft), [90, 61, 90, 90]);
    const { cert } = own.of({ ...made, names: ['new.example'] }, NOW_MS + 3 * DAY_MS).certificate;
    assert.equal(new X509Certificate(cert).subjectAltName, 'DNS:new.example, DNS:host1');
  });
});

describe('the risks of the gateway', () => {
  const topics = (...gateways: object[]) => {
    const servers = gateways.map((gateway, at) => ({
      id: `s${at + 1}`,
      nowMs: NOW_MS,
      gateway: { url: `https://host${at + 1}:8443`, ...gateway },
    })) as ServerReport[];
    return gatewayRisks(servers, servers[0]!).map(({ topic }) => topic);
  };
  const [serving, failed, keyless] = [{ state: 'serving' }, { state: 'failed' }, { state: 'keyless' }];

  it('have a server that cannot serve, unless its neighbour has the port', () => {
    assert.deepEqual(topics(serving, failed), ['s2 gateway']);
    assert.deepEqual(topics(serving, { ...failed, url: 'https://host1:8443' }), []);
    assert.deepEqual(topics({ state: 'off' }), []);
  });

  it('have a missing content key only if no server serves', () => {
    assert.deepEqual(topics(keyless, serving), []);
    assert.deepEqual(topics(keyless, keyless), ['gateway']);
  });

  it('have a certificate near its end once, and its end anew', () => {
    const left = (days: number) => ({ ...serving, certificateExpiresSec: (NOW_MS + days * DAY_MS) / 1000 });
    assert.deepEqual(
      [15, 14, -1].map((days) => topics(left(days), left(days))),
      [[], ['gateway certificate ends'], ['gateway certificate has ended']],
    );
  });
});
