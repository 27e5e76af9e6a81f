export {
  listenRequestSchema,
  listenersSchema,
  portReplySchema,
  portRequestSchema,
  surveyReplySchema,
  surveyRequestSchema,
} from './messages.ts'
export { UnitReach } from './unit-reach.ts'
