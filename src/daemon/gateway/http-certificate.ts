import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { isLoopback } from '../../base/address.ts';
import { decodeTextFile } from '../../base/text-file.ts';
import type { Certificate } from '../../io/http/http-server.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { HTTP_CERTIFICATE_CHECK_MS } from '../limits.ts';

export interface CertificateFiles {
  /** PEM texts. The certificate comes first, then those that lead to its authority. */
  readonly cert: string;
  readonly key: string;
}

/** Undefined: no TLS. Throws CliError. */
export function certificateFilesOf(flags: {
  readonly httpCert?: string | undefined;
  readonly httpKey?: string | undefined;
}): CertificateFiles | undefined {
  const { httpCert: cert, httpKey: key } = flags;
  if (cert !== undefined && key !== undefined) return { cert, key };
  if (cert === undefined && key === undefined) return undefined;
  throw usageError('HTTPS needs a certificate and its private key', 'give both --http-cert and --http-key');
}

/**
 * For a protocol without TLS. Throws CliError if other machines reach it without --insecure.
 * `tlsFlag` can switch its TLS off although there is a certificate.
 */
export function checkClearText(
  protocol: string,
  listen: string,
  flags: { readonly httpCert?: string | undefined; readonly insecure?: boolean | undefined },
  tlsFlag?: string,
): void {
  if (flags.insecure === true || isLoopback(listen)) return;
  const remedy =
    flags.httpCert === undefined
      ? 'name a certificate with --http-cert and --http-key'
      : `leave out ${tlsFlag} no`;
  throw usageError(
    `other machines can reach ${protocol} at ${listen}, and secrets and files would travel in the clear`,
    `${remedy}; or behind a proxy with TLS, add --insecure, which keeps the login`,
  );
}

export type CertificateSource = Pick<HttpCertificate, 'current' | 'watch' | 'close'>;

/** The certificate of all protocols with TLS, from files that another program may replace. */
export class HttpCertificate {
  readonly #files: CertificateFiles;
  #current: Certificate;
  #problem: string | undefined;
  #timer: TimerHandle | undefined;

  /** Throws CliError if the files cannot be used. */
  constructor(files: CertificateFiles) {
    this.#files = files;
    try {
      this.#current = readCertificate(files);
    } catch (error) {
      throw new CliError(
        `no usable certificate in ${files.cert} and ${files.key}: ${(error as Error).message}`,
        'correct --http-cert and --http-key',
      );
    }
  }

  get current(): Certificate {
    return this.#current;
  }

  /** Calls `onChange` after each change of the files. */
  watch(timers: Timers, logger: Logger, onChange: (certificate: Certificate) => void): void {
    this.#timer = timers.after(HTTP_CERTIFICATE_CHECK_MS, () => {
      if (this.#refresh(logger)) onChange(this.#current);
      this.watch(timers, logger, onChange);
    });
  }

  close(): void {
    this.#timer?.cancel();
  }

  /** Returns whether the certificate is new. While only one file is new, the old one stays. */
  #refresh(logger: Logger): boolean {
    try {
      const next = readCertificate(this.#files);
      this.#problem = undefined;
      if (next.cert === this.#current.cert && next.key === this.#current.key) return false;
      this.#current = next;
      logger.info({ file: this.#files.cert }, 'the certificate of HTTPS was read again');
      return true;
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem) {
        logger.warn({ err: error }, 'the certificate of HTTPS cannot be read; the earlier one stays');
      }
      this.#problem = message;
      return false;
    }
  }
}

/** Throws if a file cannot be read, or if the key does not belong to the certificate. */
export function readCertificate({ cert, key }: CertificateFiles): Certificate {
  const certificate = { cert: readPem(cert, 'CERTIFICATE'), key: readPem(key, 'PRIVATE KEY') };
  if (/BEGIN ENCRYPTED|^Proc-Type: 4,ENCRYPTED/m.test(certificate.key)) {
    throw new Error(`${key} has a passphrase; remove it with: openssl pkey -in ${key} -out NEW_FILE`);
  }
  createSecureContext(certificate);
  return certificate;
}

/** The tag of an ASN.1 sequence, with which DER and PKCS #12 files begin. */
const SEQUENCE = 0x30;

/** The text of a PEM file that has a block of the kind `label`. Throws with the cause otherwise. */
function readPem(file: string, label: 'CERTIFICATE' | 'PRIVATE KEY'): string {
  const bytes = readFileSync(file);
  if (bytes[0] === SEQUENCE && !bytes.includes('-----BEGIN')) {
    throw new Error(`${file} is binary (DER or PKCS #12); convert it to PEM with openssl`);
  }
  let text: string;
  try {
    // OpenSSL ignores all text outside the blocks, and refuses indented ones.
    text = decodeTextFile(bytes, () => true).replace(/^[ \t]+/gm, '');
  } catch (error) {
    throw new Error(`${file}: ${(error as Error).message}`, { cause: error });
  }
  if (text.includes(`${label}-----`)) return text;
  throw new Error(`${file} has no ${label.toLowerCase()} in PEM`);
}
