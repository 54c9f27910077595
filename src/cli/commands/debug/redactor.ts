import { decodeTextFile } from '../../../base/text-file.ts';
import { ifReadable } from '../../../io/os/ringfs-processes.ts';
import { parseYamlFile } from '../../yaml-file.ts';

export const REDACTED = '[redacted]';

/** A shorter secret is part of too many harmless words. */
const SECRET_LENGTH_MIN = 4;

const SECRET_NAME = String.raw`(?:secret[\w-]{0,12}|password|passwd|token|signature|credential|authorization|cookie)`;

/** The forms of secrets. They find those whose files are gone or cannot be read. */
const FORMS: readonly (readonly [form: RegExp, replacement: string])[] = [
  // Keys of clusters, content keys and tokens.
  [/rf(?:s|sc|t)\d+\.[\w.-]{8,}/g, REDACTED],
  // In a line of JSON, the lines of a PEM block are joined by \n.
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----(?:[A-Za-z0-9+/=\r\n]|\\[rn])*/g, REDACTED],
  [/\b(Bearer|Basic) [\w.~+/=-]{8,}/g, `$1 ${REDACTED}`],
  [new RegExp(String.raw`(${SECRET_NAME}"\s*:\s*")(?:[^"\\\n]|\\.)*`, 'gi'), `$1${REDACTED}`],
  [new RegExp(String.raw`(${SECRET_NAME}=|(?:secret-?_?key|password): +)[^\s&"\\]+`, 'gi'), `$1${REDACTED}`],
  // The password in a URL.
  [/(:\/\/[^\s/:@"]{0,256}:)[^\s/@"]{1,256}@/g, `$1${REDACTED}@`],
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

  /** A file of keys, tokens or passwords. Each line is a secret, and so is each secret field of YAML. */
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
    // The longest go first, because one secret may contain another.
    const known = [...this.#secrets].sort((a, b) => b.length - a.length);
    const unknown = known.reduce((rest, secret) => rest.replaceAll(secret, REDACTED), text);
    return FORMS.reduce((rest, [form, replacement]) => rest.replace(form, replacement), unknown);
  }

  /** Only strings are changed, so the result is still JSON. */
  json(value: unknown): string {
    const clean = (_name: string, part: unknown): unknown =>
      typeof part === 'string' ? this.text(part) : part;
    return `${JSON.stringify(value, clean, 2)}\n`;
  }
}
