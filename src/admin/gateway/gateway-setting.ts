import { GatewaySettings, GatewayState } from '../../gen/ringfs/v1/gateway.ts';
import type { SettingKind, StoredSetting } from '../settings/setting-store.ts';

export const GATEWAY: SettingKind<GatewaySettings, GatewayState> = {
  name: 'gateway',
  settings: GatewaySettings,
  state: GatewayState,
};
export type StoredGateway = StoredSetting<GatewaySettings, GatewayState>;
