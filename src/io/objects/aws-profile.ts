import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { ifReadable } from '../os/if-readable.ts';

/**
 * The settings that the AWS tools take from variables and from ~/.aws. The SDK has no public reader
 * of these files, and ignores `ca_bundle` and `addressing_style`.
 */
export interface AwsProfile {
  /** Undefined unless a flag or AWS_PROFILE names it. */
  readonly name: string | undefined;
  readonly exists: boolean;
  /** The profile has a key, or says where to get one. */
  readonly hasCredentials: boolean;
  readonly region: string | undefined;
  readonly endpoint: string | undefined;
  /** The path of a file with certificates. */
  readonly caBundle: string | undefined;
  readonly addressingStyle: string | undefined;
}

type Section = Record<string, string | undefined>;

const CREDENTIALS = /^(aws_access_key_id|credential_process|role_arn|sso_account_id|login_session)$/;

const variable = (name: string): string | undefined => process.env[name] || undefined;
const expanded = (file: string): string =>
  file.startsWith('~/') ? path.join(homedir(), file.slice(2)) : file;

/** As for the SDK, a file that cannot be read is empty. */
function linesOf(file: string): string[] {
  return ifReadable(() => readFileSync(expanded(file), 'utf8').split(/\r?\n/)) ?? [];
}

/** An indented key below `s3 =` becomes `s3.KEY`. */
function sectionsOf(file: string): Map<string, Section> {
  const sections = new Map<string, Section>();
  let section: Section = {};
  let parent = '';
  for (const line of linesOf(file)) {
    const text = line.replace(/(^|\s)[#;].*/, '').trim();
    const title = /^\[(.*)\]$/.exec(text)?.[1]?.replace(/["']/g, '').replace(/\s+/g, ' ').trim();
    const [, key, value] = /^([\w-]+)\s*=\s*(.*)$/.exec(text) ?? [];
    if (title !== undefined) {
      section = sections.get(title) ?? {};
      sections.set(title, section);
      parent = '';
    } else if (key !== undefined) {
      if (!/^\s/.test(line)) parent = '';
      if (value === '') parent ||= `${key}.`;
      else section[parent + key] = value;
    }
  }
  return sections;
}

/** Reads the files anew. `flag` is empty without `--profile`. A variable wins over the files. */
export function readAwsProfile(flag: string): AwsProfile {
  const name = flag || variable('AWS_PROFILE');
  const title = name ?? 'default';
  const config = sectionsOf(variable('AWS_CONFIG_FILE') ?? '~/.aws/config');
  const settings = config.get(`profile ${title}`) ?? (title === 'default' ? config.get(title) : undefined);
  const keys = sectionsOf(variable('AWS_SHARED_CREDENTIALS_FILE') ?? '~/.aws/credentials').get(title);
  const own: Section = { ...settings, ...keys };
  const ignores = variable('AWS_IGNORE_CONFIGURED_ENDPOINT_URLS') ?? own['ignore_configured_endpoint_urls'];
  const endpoint =
    variable('AWS_ENDPOINT_URL_S3') ??
    variable('AWS_ENDPOINT_URL') ??
    config.get(`services ${own['services']}`)?.['s3.endpoint_url'] ??
    own['endpoint_url'];
  const caBundle = variable('AWS_CA_BUNDLE') ?? own['ca_bundle'];
  return {
    name,
    exists: (settings ?? keys) !== undefined,
    hasCredentials: Object.keys(own).some((key) => CREDENTIALS.test(key)),
    region: variable('AWS_REGION') ?? variable('AWS_DEFAULT_REGION') ?? own['region'],
    endpoint: ignores?.toLowerCase() === 'true' ? undefined : endpoint,
    caBundle: caBundle && expanded(caBundle),
    addressingStyle: own['s3.addressing_style'],
  };
}
