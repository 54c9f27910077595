/**
 * Posts `json`, or makes a GET without it. The URL may be a secret, so no error has it, and no
 * redirection is followed. Throws Error unless the status is 2xx.
 */
export async function callUrl(address: string, json: unknown, timeoutMs: number): Promise<void> {
  const url = new URL(address);
  const headers = new Headers(json === undefined ? {} : { 'content-type': 'application/json' });
  if (url.username !== '' || url.password !== '') {
    const login = decodeURIComponent(`${url.username}:${url.password}`);
    headers.set('authorization', `Basic ${Buffer.from(login).toString('base64')}`);
    [url.username, url.password] = ['', ''];
  }
  const response = await fetch(url, {
    ...(json !== undefined && { method: 'POST', body: JSON.stringify(json) }),
    headers,
    redirect: 'manual',
    signal: AbortSignal.timeout(timeoutMs),
  }).catch((error: Error) => {
    const { message, code } = (error.cause ?? error) as NodeJS.ErrnoException;
    throw new Error(message || code);
  });
  await response.body?.cancel();
  if (!response.ok) throw new Error(`${url.host} has answered with the status ${response.status}`);
}
