import type { RequestSnapshot } from '../../base/request-stats.ts';
import { counter, flag, gauge, type MetricFamily, requestFamilies } from '../../ports/metrics.ts';

export interface ServedRequests {
  readonly requests: readonly RequestSnapshot[];
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly inFlight: number;
}

export interface GatewayMetricsInput {
  readonly id: string;
  readonly version: string;
  readonly listen: string;
  readonly http: ServedRequests;
  /** Undefined without S3. */
  readonly s3: ServedRequests | undefined;
  readonly uploads: number;
  readonly downloads: number;
  readonly waiting: number;
  /** Undefined until the cluster is found. */
  readonly tree: { readonly dirtyBytes: number; readonly hasLeader: boolean } | undefined;
}

/** All metrics of a gateway. docs/reference/metrics.md explains each name. */
export function gatewayMetrics(input: GatewayMetricsInput): MetricFamily[] {
  const { id, version, listen, http, s3, uploads, downloads, waiting, tree } = input;
  const both = (count: Exclude<keyof ServedRequests, 'requests'>): number => http[count] + (s3?.[count] ?? 0);
  return [
    gauge('ringfs_gateway_info', 'Identity of this gateway; always 1', [
      { labels: { id, version, listen }, value: 1 },
    ]),
    ...requestFamilies(
      'ringfs_gateway_request',
      'HTTP requests to this gateway',
      { kind: 'method', outcome: 'status' },
      http.requests,
    ),
    ...requestFamilies(
      'ringfs_gateway_s3_request',
      'S3 requests to this gateway',
      { kind: 'method', outcome: 'status' },
      s3?.requests ?? [],
    ),
    counter('ringfs_gateway_received_bytes_total', 'Bodies of requests', both('receivedBytes')),
    counter('ringfs_gateway_sent_bytes_total', 'Bodies of answers', both('sentBytes')),
    gauge('ringfs_gateway_requests_in_flight', 'Requests in progress', both('inFlight')),
    gauge('ringfs_gateway_uploads_in_flight', 'Uploads in progress', uploads),
    gauge('ringfs_gateway_downloads_in_flight', 'Downloads in progress', downloads),
    gauge('ringfs_gateway_requests_waiting', 'Requests that wait for a place', waiting),
    gauge(
      'ringfs_gateway_dirty_bytes',
      'Received data that was not sent to the servers yet',
      tree?.dirtyBytes ?? 0,
    ),
    gauge(
      'ringfs_gateway_has_leader',
      '1 if the gateway is connected to the leader',
      flag(tree?.hasLeader === true),
    ),
  ];
}
