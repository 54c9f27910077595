import { connect, isIP, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import type { Client, Entry, Filter, ResultCodeError } from 'ldapts';
import { raceAbort } from '../../base/async.ts';
import { DIRECTORY_SILENCE_MS, DirectoryError } from './directory-error.ts';

type Library = typeof import('./ldap-library.ts');

/** A filter as a tree. Its values travel as they are, so no text of a user is ever parsed. */
export type Condition =
  | readonly [attribute: string, value: string | Buffer]
  | { readonly all: readonly Condition[] }
  | { readonly any: readonly Condition[] }
  /** In the syntax of RFC 4515. Only for the filter of the administrator. */
  | { readonly text: string };

/** The result codes (RFC 4511, appendix A) with which servers refuse a password or an account. */
const REFUSALS: ReadonlySet<number> = new Set([19, 32, 48, 49, 50, 53]);
const NO_SUCH_OBJECT = 32;

export class LdapEntry {
  readonly dn: string;
  readonly #values: ReadonlyMap<string, readonly (string | Buffer)[]>;

  constructor({ dn, ...attributes }: Entry) {
    this.dn = dn;
    this.#values = new Map(
      Object.entries(attributes).map(([name, all]) => [name.toLowerCase(), [all].flat()]),
    );
  }

  bytes(attribute: string): Buffer[] {
    return (this.#values.get(attribute.toLowerCase()) ?? []).map((value) => Buffer.from(value));
  }

  text(attribute: string): string | undefined {
    return this.bytes(attribute)[0]?.toString();
  }
}

export interface Search {
  readonly base: string;
  /** Undefined: only `base` itself is read. */
  readonly where?: Condition;
  readonly attributes: readonly string[];
  /** The search ends after this many entries. Without it, a limit of the server is an error. */
  readonly countMax?: number;
  /** A missing `base` is no error. */
  readonly mayLack?: boolean;
}

/** One connection with TLS and a checked certificate. All calls throw DirectoryError. */
export class LdapConnection {
  readonly #url: string;
  readonly #library: Library;
  readonly #client: Client;
  readonly #tls: ConnectionOptions;
  #socket: Socket | undefined;

  private constructor(url: string, authorities: string, library: Library) {
    const host = new URL(url).hostname.replace(/^\[|\]$/g, '');
    this.#url = url;
    this.#library = library;
    this.#tls = {
      ...{ host, rejectUnauthorized: true },
      ...(isIP(host) === 0 && { servername: host }),
      ...(authorities !== '' && { ca: authorities }),
    };
    // ldapts would connect again by itself, without StartTLS and without the bind.
    const once = <Open extends (...args: never[]) => Socket>(open: Open): Open =>
      ((...args) => {
        if (this.#socket !== undefined) throw new Error('the server has closed the connection');
        this.#socket = open(...args);
        return this.#socket;
      }) as Open;
    this.#client = new library.Client({
      ...{ url, timeout: DIRECTORY_SILENCE_MS },
      ...(url.startsWith('ldaps:')
        ? { tlsOptions: this.#tls, createSecureConnection: once(connectTls) }
        : { createConnection: once(connect) }),
    });
  }

  /** `url` begins with ldaps://, or with ldap:// for StartTLS. An empty `dn` is anonymous. */
  static async open(url: string, authorities: string, dn: string, password: string): Promise<LdapConnection> {
    const connection = new LdapConnection(url, authorities, await import('./ldap-library.ts'));
    const client = connection.#client;
    const begin = async (): Promise<void> => {
      if (url.startsWith('ldap:')) await client.startTLS({ ...connection.#tls });
      await client.bind(dn, password);
    };
    try {
      await raceAbort(begin(), AbortSignal.timeout(DIRECTORY_SILENCE_MS));
      return connection;
    } catch (error) {
      connection.close();
      if (!connection.#isRefusal(error)) throw connection.#failure(error);
      throw new DirectoryError(
        `${url} refuses ${dn === '' ? 'anonymous searches' : `the password of ${dn}`}`,
      );
    }
  }

  /** Whether the password is right. Afterwards the connection is good for nothing else. */
  async accepts(dn: string, password: string): Promise<boolean> {
    // Servers take an empty password for an anonymous bind, which succeeds (RFC 4513, 5.1.2).
    // Some also end a password at a NUL.
    if (dn === '' || password === '' || password.includes('\0')) return false;
    try {
      await this.#client.bind(dn, password);
      return true;
    } catch (error) {
      if (this.#isRefusal(error)) return false;
      throw this.#failure(error);
    }
  }

  async search({ base, where, attributes, countMax, mayLack }: Search): Promise<LdapEntry[]> {
    try {
      const { searchEntries } = await this.#client.search(base, {
        ...(where === undefined ? { scope: 'base' } : { scope: 'sub', filter: this.#filterOf(where) }),
        ...(countMax !== undefined && { sizeLimit: countMax }),
        attributes: [...attributes],
        // As text, a binary value that happens to be UTF-8 would lose a byte order mark.
        explicitBufferAttributes: [...attributes],
      });
      return searchEntries.map((entry) => new LdapEntry(entry));
    } catch (error) {
      if (this.#codeOf(error) !== NO_SUCH_OBJECT) throw this.#failure(error);
      if (mayLack === true) return [];
      throw new DirectoryError(`${this.#url} shows no entry ${base}`);
    }
  }

  close(): void {
    this.#client.unbind().catch(() => undefined);
    this.#socket?.destroySoon();
    if (this.#socket?.connecting === true) this.#socket.destroy();
  }

  #filterOf(condition: Condition): Filter {
    const { AndFilter, EqualityFilter, FilterParser, OrFilter } = this.#library;
    const each = (parts: readonly Condition[]): Filter[] => parts.map((part) => this.#filterOf(part));
    if ('text' in condition) return FilterParser.parseString(condition.text);
    if ('all' in condition) return new AndFilter({ filters: each(condition.all) });
    if ('any' in condition) return new OrFilter({ filters: each(condition.any) });
    return new EqualityFilter({ attribute: condition[0], value: condition[1] });
  }

  #codeOf(error: unknown): number | undefined {
    return error instanceof this.#library.ResultCodeError ? (error as ResultCodeError).code : undefined;
  }

  #isRefusal(error: unknown): boolean {
    return REFUSALS.has(this.#codeOf(error) ?? 0);
  }

  #failure(cause: unknown): DirectoryError {
    const { name, message, code } = cause as Error & { readonly code?: unknown };
    const reason =
      name === 'TimeoutError' || message.endsWith('timed out')
        ? `no answer within ${DIRECTORY_SILENCE_MS / 1_000} s`
        : this.#codeOf(cause) === undefined
          ? message.replaceAll('\n', ': ') || `${code}`
          : `${name}: ${message.trim()}`;
    return new DirectoryError(`${this.#url}: ${reason}`);
  }
}
