/** The libraries for OpenID Connect. The command has them in a script of their own. */
export * as oidc from 'openid-client';
export { Agent, fetch } from 'undici';
