import { MAIL_ADDRESS } from '../../../overlay/index.ts'
import { isEventName } from '../base/index.ts'
import { malformedJob, type FieldReader } from './fields/index.ts'
import { URL_CHARS_MAX, WEB_URL } from './staging/index.ts'

/** Where to send notifications about a job, and for which events. */
export interface Notify {
  /** An email address. */
  readonly mail?: string
  /** A webhook URL, which receives a `POST`. */
  readonly web?: string
  /** `begin`, `end`, `fail`, or the names of user events and alerts. */
  readonly on: readonly string[]
}

const ON_COUNT_MAX = 32
const ADDRESS_CHARS_MAX = 254

export function readNotify(job: FieldReader): Notify | undefined {
  const table = job.table('notify')
  if (!table) return undefined
  const mail = table.text('mail', ADDRESS_CHARS_MAX)
  const web = table.text('web', URL_CHARS_MAX)
  const on = table.texts('on', { countMax: ON_COUNT_MAX, charsMax: 63 })
  table.refuseOthers({})
  if (mail === undefined && web === undefined)
    throw malformedJob(['notify'], 'expected a recipient: `{ mail: ADDRESS }` or `{ web: URL }`')
  if (mail !== undefined && !MAIL_ADDRESS.test(mail))
    throw malformedJob(['notify', 'mail'], 'expected an email address')
  if (web !== undefined && !WEB_URL.test(web))
    throw malformedJob(['notify', 'web'], 'expected an http or https URL without credentials')
  const wrong = on.findIndex((name) => !isEventName(name))
  if (wrong !== -1)
    throw malformedJob(['notify', 'on', wrong], 'expected `begin`, `end`, `fail` or the name of an event')
  return { ...(mail !== undefined && { mail }), ...(web !== undefined && { web }), on: on.length > 0 ? on : ['end'] }
}
