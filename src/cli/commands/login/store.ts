import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { LOGIN } from '../../../admin/login/login-setting.ts';
import { processWrap } from '../../../admin/settings/process-wrap.ts';
import { rowsAtLeader, SettingStore } from '../../../admin/settings/setting-store.ts';
import type { LoginSettings, LoginState } from '../../../gen/ringfs/v1/login.ts';

/** Its time limit begins with this call. */
export const storeOf = (flags: ClusterFlags): SettingStore<LoginSettings, LoginState> =>
  new SettingStore(LOGIN, rowsAtLeader(clientOf(flags)), processWrap());
