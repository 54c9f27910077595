import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { nameTest } from '../../../src/client/files/file-info.ts';
import { asideName } from '../../../src/client/files/history/aside.ts';

it('a search ignores case and accents, but not the marks that make other letters', () => {
  for (const [text, name, matches] of [
    ['resume', 'Résumé.pdf', true],
    ['résumé', 'RE\u0301SUME\u0301', true],
    ['strasse', 'Straße', true],
    ['lodz', 'Łódź', true],
    ['istanbul', 'İstanbul', true],
    ['か', 'が', false],
    ['하', '한', false],
  ] as const) {
    assert.equal(nameTest(text)({ name }), matches, `${text} in ${name}`);
  }
});

it('a replaced file keeps its extension only on request', async () => {
  const present = { now: () => ({ sec: 0, nsec: 0 }), lookup: () => Promise.resolve(undefined) };
  const aside = async (name: string, keepExtension: boolean): Promise<string> => {
    const entry = { parent: ROOT_INO, name: Buffer.from(name) };
    return Buffer.from(await asideName({ present }, entry, undefined, keepExtension)).toString();
  };
  const mark = '.replaced-1970-01-01T00.00.00Z';
  assert.equal(await aside('site.conf', false), `site.conf${mark}`);
  for (const [name, wanted] of [
    ['Übung.txt', `Übung${mark}.txt`],
    ['all.tar.gz', `all${mark}.tar.gz`],
    ['.bashrc', `.bashrc${mark}`],
    ['Makefile', `Makefile${mark}`],
    [`${'é'.repeat(125)}.pdf`, `${'é'.repeat(110)}${mark}.pdf`],
  ] as const) {
    assert.equal(await aside(name, true), wanted);
  }
});
