import { until } from './test-cluster.ts';

/**
 * Waits until a gateway confines a token to `directory`. It may keep the rights from before
 * `client set` for two seconds, if it has read them just before.
 */
export async function untilConfined(origin: string, token: string, directory: string): Promise<void> {
  await until(`the gateway confines the token to ${directory}`, async () => {
    const reply = await fetch(new URL('/v1/login', origin), {
      headers: { authorization: `Bearer ${token}` },
    });
    return ((await reply.json()) as { path?: string }).path === directory;
  });
}
