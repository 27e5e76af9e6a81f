export { ResultService } from './result-service.ts'
export { resultSettingsOf } from './settings.ts'
export { ResultEviction, type EvictionState } from './result-eviction.ts'
