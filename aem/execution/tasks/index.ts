export { ModuleCatalog } from './module-catalog.ts'
export { stepMessageSchema, type SendToUnit } from './messages.ts'
export { StepService } from './step-service.ts'
export { supervise, withTools } from './supervisor.ts'
