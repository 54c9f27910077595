/**
 * Hides the keys, roles, endpoints and proxies of the machine from this process and its children.
 * `file` takes the place of both files in ~/.aws.
 */
export function isolateAwsSettings(file: string): void {
  for (const name of Object.keys(process.env)) {
    if (/^AWS_|^(https?|no)_proxy$/i.test(name)) delete process.env[name];
  }
  Object.assign(process.env, {
    AWS_SHARED_CREDENTIALS_FILE: file,
    AWS_CONFIG_FILE: file,
    AWS_EC2_METADATA_DISABLED: 'true',
  });
}
