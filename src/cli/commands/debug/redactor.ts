import { decodeTextFile } from '../../../base/text-file.ts';
import { ifReadable } from '../../../io/os/if-readable.ts';
import { parseYamlFile } from '../../../text/yaml-file.ts';

export const REDACTED = '[redacted]';

/** A shorter secret is part of too many harmless words. */
const SECRET_LENGTH_MIN = 4;

const SECRET_NAME = String.raw`(?:secret[\w-]{0,12}|password|passwd|token|signature|credential|authorization|cookie)`;

/**
 * The forms of secrets. They find those whose files are gone or cannot be read. A first group is no
 * part of the secret.
 */
const FORMS: readonly RegExp[] = [
  // Keys of clusters, content keys and tokens.
  /rf(?:s|sc|t)\d+\.[\w.-]{8,}/g,
  // In a line of JSON, the lines of a PEM block are joined by \n.
  /-----BEGIN [A-Z ]*PRIVATE KEY-----(?:[A-Za-z0-9+/=\r\n]|\\[rn])*/g,
  /\b((?:Bearer|Basic) )[\w.~+/=-]{8,}/g,
  new RegExp(String.raw`(${SECRET_NAME}"\s*:\s*")(?:[^"\\\n]|\\.)+`, 'gi'),
  new RegExp(String.raw`(${SECRET_NAME}=|(?:secret-?_?key|password): +)[^\s&"\\]+`, 'gi'),
  // The password in a URL.
  /(:\/\/[^\s/:@"]{0,256}:)[^\s/@"]{1,256}(?=@)/g,
];

export const isSecretName = (name: string): boolean =>
  new RegExp(`${SECRET_NAME}$|access_key$`, 'i').test(name);

/** Takes secrets out of text: those that it was shown, and all that have the form of one. */
export class Redactor {
  readonly #secrets = new Set<string>();

  addSecret(secret: string): void {
    if (secret.length < SECRET_LENGTH_MIN) return;
    for (const form of [secret, JSON.stringify(secret).slice(1, -1), encodeURIComponent(secret)]) {
      this.#secrets.add(form);
    }
  }

  /** A file of keys, tokens or passwords. Each line is a secret, and so are fields of YAML. */
  addSecretFile(bytes: Uint8Array): void {
    const text = ifReadable(() => decodeTextFile(bytes)) ?? Buffer.from(bytes).toString();
    for (const line of text.split('\n').map((each) => each.trim())) {
      if (!line.startsWith('-----') && !line.endsWith(':')) this.addSecret(line);
    }
    JSON.stringify(
      ifReadable(() => parseYamlFile(bytes).written),
      (name, value: unknown) => {
        if (typeof value === 'string' && isSecretName(name)) this.addSecret(value);
        return value;
      },
    );
  }

  text(text: string): string {
    const kept: string[] = [];
    let end = 0;
    for (const [from, to] of this.#rangesIn(text).sort(([a], [b]) => a - b)) {
      if (from >= end) kept.push(text.slice(end, from), REDACTED);
      end = Math.max(end, to);
    }
    return kept.join('') + text.slice(end);
  }

  /** All are found before one is replaced, because secrets may overlap. */
  #rangesIn(text: string): [from: number, to: number][] {
    const ranges: [number, number][] = [];
    for (const form of FORMS) {
      for (const { 0: whole, 1: before = '', index } of text.matchAll(form)) {
        ranges.push([index + before.length, index + whole.length]);
      }
    }
    for (const secret of this.#secrets) {
      for (let at = text.indexOf(secret); at !== -1; at = text.indexOf(secret, at + 1)) {
        ranges.push([at, at + secret.length]);
      }
    }
    return ranges;
  }

  /** Only strings are changed, so the result is still JSON. */
  json(value: unknown): string {
    const clean = (_name: string, part: unknown): unknown =>
      typeof part === 'string' ? this.text(part) : part;
    return `${JSON.stringify(value, clean, 2)}\n`;
  }
}
