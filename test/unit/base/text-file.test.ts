import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decodeTextFile, UNDECODED } from '../../../src/base/text-file.ts';
import { savedForms } from '../../support/cli/saved-forms.ts';

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

describe('decodeTextFile', () => {
  it('gives the same text for each way to save it', () => {
    for (const text of ['', 'a', '# größe\n\nsecret.env\n写真/😀\n', 'no end']) {
      for (const [name, bytes] of savedForms(text)) assert.equal(decodeTextFile(bytes), text, name);
    }
  });

  it('reads files that were joined, and mixed line ends', () => {
    assert.equal(decodeTextFile(Buffer.from('\ufeffa\r\n\ufeffb\rc\n')), 'a\nb\nc\n');
  });

  it('keeps the CR of the ignore patterns for macOS', () => {
    assert.equal(decodeTextFile(Buffer.from('Icon\r\r\nIcon[\r]\n')), 'Icon\r\nIcon[\r]\n');
  });

  it('accepts a legacy encoding only in lines that are not used', () => {
    assert.equal(decodeTextFile(latin1('# für\na\n')), `# f${UNDECODED}r\na\n`);
    assert.throws(() => decodeTextFile(latin1('# für\nbüro\n')), /line 2 is neither UTF-8 nor UTF-16/);
    assert.throws(() => decodeTextFile(latin1('# für\n'), () => false), /line 1/);
  });

  it('names the cause if the file is not text', () => {
    const cases: readonly (readonly [Buffer, RegExp])[] = [
      [latin1('PK\x03\x04\x14\0abc'), /line 1 has a NUL byte, so it is binary/],
      [utf16('secret.env\n'), /without a byte order mark/],
      [utf16('secret.env\n').swap16(), /without a byte order mark/],
      [Buffer.alloc(64), /line 1 has a NUL byte/],
      [Buffer.concat([latin1('a\n'), utf16('secret.env\r\n')]), /line 2 has a NUL byte/],
      [Buffer.concat([utf16('\ufeffa\r\n'), latin1('abc\n')]), /begins as UTF-16/],
      [Buffer.concat([utf16('\ufeffa\r\n'), latin1('ab\n')]), /begins as UTF-16/],
      [utf16('\ufeffa\ud83d'), /line 1 is neither/],
    ];
    for (const [bytes, message] of cases) {
      assert.throws(() => decodeTextFile(bytes), { name: 'TextFileError', message });
    }
  });
});
