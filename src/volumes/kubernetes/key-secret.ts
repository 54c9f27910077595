import { CliError } from '../../text/cli-error.ts';
import type { KubernetesApi } from './api.ts';

/** A key in a Secret. Helm does not own the Secret, so no upgrade or uninstall touches it. */
export class KeySecret {
  readonly #api: KubernetesApi;
  readonly #secrets: string;
  readonly #name: string;
  readonly #entry: string;

  constructor(api: KubernetesApi, name: string, entry: string) {
    this.#api = api;
    this.#secrets = `/api/v1/namespaces/${api.namespace}/secrets`;
    this.#name = name;
    this.#entry = entry;
  }

  /** Undefined if there is no such Secret. Throws CliError. */
  async read(): Promise<Buffer | undefined> {
    const secret = await this.#api.send<{ data?: Record<string, string> }>(
      'GET',
      `${this.#secrets}/${this.#name}`,
    );
    if (secret === undefined) return undefined;
    const value = secret.data?.[this.#entry];
    if (value !== undefined) return Buffer.from(value, 'base64');
    throw new CliError(`the Secret ${this.#name} has no entry ${this.#entry}`, this.advice);
  }

  get advice(): string {
    return `make it with: kubectl -n ${this.#api.namespace} create secret generic ${this.#name} --from-file=${this.#entry}=FILE`;
  }

  /** Throws CliError if the Secret exists, so a key is never replaced. */
  async create(key: string): Promise<void> {
    await this.#api.send('POST', this.#secrets, {
      metadata: { name: this.#name },
      stringData: { [this.#entry]: key },
    });
  }
}
