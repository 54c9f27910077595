import { HttpClient } from './stores/http.ts';

/** The sum of a metric of RingFS over all its labels and all servers. */
export async function sumOfMetric(servers: readonly string[], name: string): Promise<number> {
  const line = new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm');
  let sum = 0;
  for (const server of servers) {
    await using client = new HttpClient(server);
    for (const [, value] of String(await client.get('metrics')).matchAll(line)) sum += Number(value);
  }
  return sum;
}
