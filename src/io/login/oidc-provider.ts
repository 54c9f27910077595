import type {
  Configuration,
  CustomFetch,
  TokenEndpointResponse,
  TokenEndpointResponseHelpers,
} from 'openid-client';
import { offAbort, onAbort } from '../../base/abort.ts';
import { raceAbort } from '../../base/async.ts';
import { MIB } from '../../base/limits.ts';
import type { Claims } from '../../core/login/claims.ts';
import type { OidcSettings } from '../../gen/ringfs/v1/login.ts';
import { DIRECTORY_SILENCE_MS, DirectoryError } from './directory-error.ts';

type Library = typeof import('./oidc-library.ts');
type Tokens = TokenEndpointResponse & TokenEndpointResponseHelpers;

/** Enough for a thousand long names of groups. */
const ANSWER_BYTES_MAX = MIB;
/** The answer to a refresh may carry the only valid token, so it gets much more time. */
const REFRESH_SEC_MAX = 240;
const USUAL_SCOPES = ['profile', 'email', 'groups', 'offline_access'];

/** What a browser must bring back from the provider. */
export interface Challenge {
  readonly redirectUri: string;
  readonly verifier: string;
  readonly state: string;
  readonly nonce: string;
}

/** The provider has answered, and its answer lets nobody in. */
export class ProviderRefusal extends Error {
  override readonly name = 'ProviderRefusal';
}

export interface Granted {
  readonly refreshToken: string | undefined;
  /** Of the ID token and of the UserInfo endpoint. Throws DirectoryError, ProviderRefusal. */
  claims(): Promise<Claims>;
}

/** The code flow of OpenID Connect Core 1.0, with PKCE. All calls throw DirectoryError. */
export class OidcProvider {
  readonly #oidc: Library['oidc'];
  readonly #settings: OidcSettings;
  readonly #config: Configuration;
  /** Ends all requests. */
  readonly #close: () => void;

  private constructor(
    oidc: Library['oidc'],
    settings: OidcSettings,
    config: Configuration,
    close: () => void,
  ) {
    this.#oidc = oidc;
    this.#settings = settings;
    this.#config = config;
    this.#close = close;
  }

  static async discover(settings: OidcSettings): Promise<OidcProvider> {
    const { Agent, fetch, oidc } = await import('./oidc-library.ts');
    const { issuer, authorities, clientId, clientSecret } = settings;
    const dispatcher = new Agent({
      connect: { rejectUnauthorized: true, ...(authorities !== '' && { ca: authorities }) },
      maxResponseSize: ANSWER_BYTES_MAX,
    });
    const [basic, post] = [oidc.ClientSecretBasic(clientSecret), oidc.ClientSecretPost(clientSecret)];
    const authenticate: typeof basic = (server, ...rest) =>
      // Providers disagree on the encoding of Basic, so the body is the safer place.
      (server.token_endpoint_auth_methods_supported?.includes('client_secret_post') ? post : basic)(
        server,
        ...rest,
      );
    try {
      const config = await oidc.discovery(new URL(issuer), clientId, undefined, authenticate, {
        timeout: DIRECTORY_SILENCE_MS / 1_000,
        [oidc.customFetch]: ((url, init) => fetch(url, { ...(init as object), dispatcher })) as CustomFetch,
        // The command takes http: only for loopback.
        execute: [
          oidc.enableNonRepudiationChecks,
          ...(issuer.startsWith('http:') ? [oidc.allowInsecureRequests] : []),
        ],
      });
      return new OidcProvider(oidc, settings, config, () => dispatcher.destroy(() => undefined));
    } catch (error) {
      const own = (error as { cause?: { body?: { issuer?: unknown } } }).cause?.body?.issuer;
      if (typeof own === 'string' && own !== issuer) {
        throw new DirectoryError(
          `${issuer}: the provider calls its issuer ${own.slice(0, 256)}, so write exactly that`,
        );
      }
      throw failure(issuer, error);
    }
  }

  get offersRefreshTokens(): boolean {
    return this.#config.serverMetadata().grant_types_supported?.includes('refresh_token') ?? true;
  }

  /** Where the browser must go. Some providers give a refresh token only with `asksConsent`. */
  async begin(
    redirectUri: string,
    asksConsent: boolean,
  ): Promise<{ readonly url: string; readonly challenge: Challenge }> {
    const oidc = this.#oidc;
    const [verifier, state, nonce] = [oidc.randomPKCECodeVerifier(), oidc.randomState(), oidc.randomNonce()];
    const known = this.#config.serverMetadata().scopes_supported ?? ['profile', 'email', 'offline_access'];
    const scopes = [
      'openid',
      ...USUAL_SCOPES.filter((each) => known.includes(each)),
      ...this.#settings.scopes,
    ];
    const url = oidc.buildAuthorizationUrl(this.#config, {
      ...{ redirect_uri: redirectUri, scope: [...new Set(scopes)].join(' '), state, nonce },
      ...{ code_challenge: await oidc.calculatePKCECodeChallenge(verifier), code_challenge_method: 'S256' },
      // `access_type` is Google's name for the scope offline_access.
      ...(asksConsent && { prompt: 'consent', access_type: 'offline' }),
    });
    return { url: url.href, challenge: { redirectUri, verifier, state, nonce } };
  }

  /** `search` is the query with which the browser has come back. Also throws ProviderRefusal. */
  async finish({ redirectUri, verifier, state, nonce }: Challenge, search: string): Promise<Granted> {
    const oidc = this.#oidc;
    const checks = { pkceCodeVerifier: verifier, expectedState: state, expectedNonce: nonce };
    try {
      const url = Object.assign(new URL(redirectUri), { search });
      return this.#granted(await oidc.authorizationCodeGrant(this.#config, url, checks));
    } catch (error) {
      const isBadAnswer = error instanceof oidc.ClientError && BAD_ANSWER.test(error.code ?? '');
      if (isBadAnswer || error instanceof oidc.AuthorizationResponseError || this.#isEnded(error)) {
        throw new ProviderRefusal(reasonOf(error));
      }
      throw failure(this.#settings.issuer, error);
    }
  }

  /** Undefined if the provider has ended the token, or its account. It may take minutes. */
  async refresh(refreshToken: string, signal: AbortSignal): Promise<Granted | undefined> {
    // This also holds for the public keys, which the library fetches before it returns the answer.
    this.#config.timeout = REFRESH_SEC_MAX;
    const close = (): void => this.#close();
    onAbort(signal, close);
    try {
      return this.#granted(await this.#oidc.refreshTokenGrant(this.#config, refreshToken));
    } catch (error) {
      if (this.#isEnded(error)) return undefined;
      throw failure(this.#settings.issuer, error);
    } finally {
      offAbort(signal, close);
    }
  }

  /** Resolves if the provider accepts the id and the secret of the client. */
  async probe(): Promise<void> {
    await this.#oidc.refreshTokenGrant(this.#config, this.#oidc.randomState()).catch((error: unknown) => {
      // Providers have several words for a token that they have never made.
      const isOfToken =
        error instanceof this.#oidc.ResponseBodyError && !/_client$|^unsupported/.test(error.error);
      if (!isOfToken || error.status === 401) throw failure(this.#settings.issuer, error);
    });
  }

  /** Other errors, such as `invalid_client`, say nothing about the person. */
  #isEnded(error: unknown): boolean {
    return error instanceof this.#oidc.ResponseBodyError && ENDED.has(error.error);
  }

  #granted(tokens: Tokens): Granted {
    const own = tokens.claims();
    const claims = async (): Promise<Claims> => {
      if (this.#config.serverMetadata().userinfo_endpoint === undefined) return { ...own };
      // Without an ID token, the caller compares the subject with the one that it has stored.
      const subject = own?.sub ?? this.#oidc.skipSubjectCheck;
      const asked = this.#oidc.fetchUserInfo(this.#config, tokens.access_token, subject);
      const more = await raceAbort(asked, AbortSignal.timeout(DIRECTORY_SILENCE_MS)).catch(
        (error: unknown) => {
          const { status, cause } = error as { status?: number; cause?: { status?: number } };
          // Some providers look at the account only here.
          if ([401, 403].includes(status ?? cause?.status ?? 0)) {
            throw new ProviderRefusal('the provider hides the account');
          }
          throw failure(this.#settings.issuer, error);
        },
      );
      return { ...own, ...more };
    };
    return { refreshToken: tokens.refresh_token, claims };
  }
}

const BAD_ANSWER = /^OAUTH_(JWT_|INVALID_RESPONSE|KEY_SELECTION)/;
/** RFC 6749, 5.2, and OpenID Connect Core, 3.1.2.6, which some providers also use here. */
const ENDED: ReadonlySet<string> = new Set([
  'invalid_grant',
  'access_denied',
  'login_required',
  'interaction_required',
]);

/** The errors of the library carry whole answers, with tokens. So only their messages are used. */
function reasonOf(thrown: unknown): string {
  const { name, message, cause, error, status } = thrown as Error & { error?: unknown; status?: number };
  if (error === 'invalid_client' || status === 401) return 'the id or the secret of the client is refused';
  if (typeof error === 'string') return `the provider answers ${error.slice(0, 64)}`;
  if (name === 'TimeoutError') return `no answer within ${DIRECTORY_SILENCE_MS / 1_000} s`;
  if (cause instanceof Response) return `${message} (status ${cause.status})`;
  return cause instanceof Error && cause.message !== '' ? reasonOf(cause) : message;
}

const failure = (issuer: string, error: unknown): DirectoryError =>
  new DirectoryError(`${issuer}: ${reasonOf(error)}`);
