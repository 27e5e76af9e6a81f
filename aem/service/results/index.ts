export { ResultService } from './result-service.ts'
export { resultSettingsOf } from './settings.ts'
export { SandboxFiles } from './sandbox-files.ts'
