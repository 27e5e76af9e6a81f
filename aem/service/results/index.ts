export { ResultService } from './result-service.ts'
export { resultSettingsOf } from './settings.ts'
