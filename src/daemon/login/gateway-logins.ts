import { randomBytes } from 'node:crypto';
import { withLdap } from '../../admin/login/ldap-directory.ts';
import { refreshTokenSeal, type Seal, sealFor } from '../../admin/login/login-setting.ts';
import { judgeClaims } from '../../admin/login/oidc-people.ts';
import { QueueFullError, Semaphore } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { WAY_NAMES, type Way } from '../../core/login/binding.ts';
import { Throttle } from '../../core/login/throttle.ts';
import type { LoginSettings, OidcSettings } from '../../gen/ringfs/v1/login.ts';
import { DirectoryError } from '../../io/login/directory-error.ts';
import { type Challenge, OidcProvider, ProviderRefusal } from '../../io/login/oidc-provider.ts';
import {
  DETOUR_SECONDS,
  type Detour,
  type DirectoryLogins,
  type PasswordLogin,
} from '../../protocols/http/directory-login.ts';
import { GatewayError } from '../../protocols/http/errors.ts';
import { TOKEN_CLIENTS_PAUSE_MS } from '../limits.ts';
import { Sessions, type SessionsComponents } from './sessions.ts';

/** A refusal takes at least this long, so that its time does not tell whether a name exists. */
const REFUSAL_MS = 1_000;
/** Logins that use the directory at once, and those that wait for them. */
const LOGINS_MAX = 32;
const WAITERS_MAX = 64;
/** Anybody can begin a login, and must not make the gateway ask the provider each time. */
const PROVIDER_AGE_MS = 1_000;
const WRONG = 'the name or the password is wrong';

interface GatewayLoginsComponents extends SessionsComponents {
  /** Asks the leader. Throws FsError EAGAIN. */
  readonly settings: () => Promise<LoginSettings | undefined>;
}

interface Memo extends Challenge {
  readonly expiresSec: number;
  readonly asksConsent: boolean;
}

interface Recent<T> {
  readonly askedMs: number;
  readonly key: string;
  readonly value: Promise<T>;
}

const closed = (seal: Seal, text: string): string => Buffer.from(seal.close(text)).toString('base64url');
const opened = (seal: Seal, text: string): string | undefined => seal.open(Buffer.from(text, 'base64url'));

/** Proves who a person is, with the directory that the settings of the cluster name. */
export class GatewayLogins implements DirectoryLogins {
  readonly #c: GatewayLoginsComponents;
  readonly #sessions: Sessions;
  readonly #throttle = new Throttle();
  readonly #places = new Semaphore(LOGINS_MAX, { waitersMax: WAITERS_MAX });
  #settings: Recent<LoginSettings | undefined> | undefined;
  #provider: Recent<OidcProvider> | undefined;

  constructor(components: GatewayLoginsComponents) {
    this.#c = components;
    this.#sessions = new Sessions(components);
  }

  async ways(): ReturnType<DirectoryLogins['ways']> {
    const settings = await this.#currentSettings();
    return { password: settings?.ldap !== undefined, provider: settings?.oidc?.label ?? null };
  }

  async withPassword(login: PasswordLogin, from: string): ReturnType<DirectoryLogins['withPassword']> {
    const { timers } = this.#c;
    const { name, password } = login;
    const settings = await this.#settingsWith('ldap');
    const devices = sealFor(settings, 'devices');
    const known = opened(devices, login.device ?? '');
    const device = known?.endsWith(`\n${name}`) === true ? known : undefined;
    const startMs = timers.nowMs();
    const attempt = this.#throttle.begin({ name, address: from, device }, startMs);
    if ('waitMs' in attempt) {
      const seconds = `${Math.ceil(attempt.waitMs / 1_000)}`;
      this.#sessions.noteRefusal('ldap', from, 'too many failed logins');
      const message = `too many logins have failed; try again in ${seconds} s`;
      throw new GatewayError('TOO_MANY', message, { 'retry-after': seconds });
    }
    const verdict = await this.#asking('ldap', from, async () =>
      name === '' || password === ''
        ? undefined
        : await withLdap(settings.ldap!, timers, (directory) => directory.logIn(name, password)),
    ).catch((error: unknown) => {
      attempt.forgive();
      throw error;
    });
    if (verdict === undefined) {
      // The log gets no name, because people type their password there by mistake.
      this.#sessions.noteRefusal('ldap', from, WRONG);
      await timers.sleep(Math.max(0, startMs + REFUSAL_MS - timers.nowMs()));
      throw new GatewayError('UNAUTHENTICATED', WRONG);
    }
    attempt.forgive();
    const session = await this.#sessions.begin('ldap', settings.ldap!.policy!, verdict, EMPTY_BYTES, from);
    return { ...session, device: closed(devices, device ?? `${randomBytes(8).toString('hex')}\n${name}`) };
  }

  async toProvider(redirectUri: string, from: string): Promise<Detour> {
    const settings = await this.#settingsWith('oidc');
    return await this.#asking('oidc', from, () => this.#detour(settings, redirectUri, false));
  }

  async fromProvider(
    text: string,
    search: string,
    from: string,
  ): ReturnType<DirectoryLogins['fromProvider']> {
    const { timers } = this.#c;
    const settings = await this.#currentSettings();
    const plain = settings?.oidc && opened(sealFor(settings, 'detours'), text);
    if (settings?.oidc === undefined || plain === undefined) return undefined;
    const memo: Memo = JSON.parse(plain);
    if (memo.expiresSec <= timers.wallTime().sec || new URLSearchParams(search).get('state') !== memo.state) {
      return undefined;
    }
    const { oidc } = settings;
    const next = await this.#asking('oidc', from, async () => {
      const granted = await (await this.#providerOf(oidc)).finish(memo, search);
      const [verdict] = await judgeClaims(settings, [await granted.claims()], timers);
      if (granted.refreshToken === undefined && 'person' in verdict!) {
        if (!memo.asksConsent) return await this.#detour(settings, memo.redirectUri, true);
        throw new ProviderRefusal(
          'the provider gives no refresh token, which RingFS needs to follow the account',
        );
      }
      return { verdict: verdict!, sealed: refreshTokenSeal(settings).close(granted.refreshToken ?? '') };
    });
    const isSecure = memo.redirectUri.startsWith('https:');
    if ('url' in next) return { ...next, isSecure };
    return {
      ...(await this.#sessions.begin('oidc', oidc.policy!, next.verdict, next.sealed, from)),
      isSecure,
    };
  }

  endSession(token: string, from: string): Promise<void> {
    return this.#sessions.end(token, from);
  }

  async #detour(settings: LoginSettings, redirectUri: string, asksConsent: boolean): Promise<Detour> {
    const { url, challenge } = await (await this.#providerOf(settings.oidc!)).begin(redirectUri, asksConsent);
    const memo: Memo = {
      ...challenge,
      asksConsent,
      expiresSec: this.#c.timers.wallTime().sec + DETOUR_SECONDS,
    };
    return { url, memo: closed(sealFor(settings, 'detours'), JSON.stringify(memo)) };
  }

  /** Turns the errors of `work` into answers. Strangers learn no address of the directory. */
  async #asking<T>(way: Way, from: string, work: () => Promise<T>): Promise<T> {
    try {
      return await this.#places.run(work);
    } catch (error) {
      if (error instanceof ProviderRefusal) {
        this.#sessions.noteRefusal(way, from, error.message);
        throw new GatewayError('UNAUTHENTICATED', `the login has failed: ${error.message}`);
      }
      if (!(error instanceof DirectoryError || error instanceof QueueFullError)) throw error;
      this.#c.audit.note({
        action: 'login',
        outcome: 'failed',
        reason: error.message,
        who: undefined,
        from,
        details: { way },
      });
      const message = `the ${way === 'ldap' ? 'directory' : 'login provider'} is not available, so nobody can log in with it at the moment; try again later, or tell an administrator`;
      throw new GatewayError('NO_DIRECTORY', message, { 'retry-after': '10' });
    }
  }

  async #settingsWith(way: Way): Promise<LoginSettings> {
    const settings = await this.#currentSettings();
    if (settings?.[way] !== undefined) return settings;
    throw new GatewayError('NOT_FOUND', `this cluster has no login by ${WAY_NAMES[way]}`);
  }

  #currentSettings(): Promise<LoginSettings | undefined> {
    this.#settings = this.#recent(this.#settings, '', TOKEN_CLIENTS_PAUSE_MS, this.#c.settings);
    return this.#settings.value;
  }

  #providerOf(oidc: OidcSettings): Promise<OidcProvider> {
    const key = JSON.stringify(oidc);
    this.#provider = this.#recent(this.#provider, key, PROVIDER_AGE_MS, () => OidcProvider.discover(oidc));
    return this.#provider.value;
  }

  #recent<T>(last: Recent<T> | undefined, key: string, ageMsMax: number, ask: () => Promise<T>): Recent<T> {
    const askedMs = this.#c.timers.nowMs();
    return last?.key === key && askedMs - last.askedMs < ageMsMax ? last : { askedMs, key, value: ask() };
  }
}
