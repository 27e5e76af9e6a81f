export { changedSettings } from './changes.ts'
export type { DaemonSettings, SensorOptions } from './daemon-settings.ts'
export { parseLabel } from './label.ts'
export type { PluginCatalog } from './plugin-catalog.ts'
export type { Environment } from './paths.ts'
export { findOwnSetting, loadSettings, requireValidPlugins, type Settings } from './settings.ts'
export { SETTING_KEYS, type SettingKey, type SettingTexts } from './keys.ts'
export {
  changeContexts,
  contextDataDir,
  findContext,
  gridIn,
  readContexts,
  requireContext,
  requireFreeName,
  selectContext,
  type Context,
} from './contexts.ts'
export { parsePeerAddress } from './announce.ts'
export { DEFAULT_PORT } from './defaults.ts'
export { siblingsOf } from './siblings.ts'
export { jobStateDir, lastFile, stateDirOf } from './state-paths.ts'
