import { isEventName } from '../base/index.ts'
import { malformedJob, type FieldReader } from './field-reader.ts'
import { URL_CHARS_MAX, WEB_URL } from './remote-files.ts'

/** Whom a job tells of itself, and what of: they need not follow it. */
export interface Notify {
  /** An address of mail. */
  readonly mail?: string
  /** A URL that gets it by `POST`. */
  readonly web?: string
  /** `begin`, `end`, `fail`, and names of events that are sent, as by its alerts. */
  readonly on: readonly string[]
}

export const ON_COUNT_MAX = 32
const ADDRESS_CHARS_MAX = 254

/** The part before the `@` may be all of it: a user of the machine that sends the mail. No word of a command line begins with it, nor does a header end in it. */
const ADDRESS = /^[\w.+%=~][\w.+%=~-]*(@[A-Za-z0-9][A-Za-z0-9.-]*)?$/

export function readNotify(job: FieldReader): Notify | undefined {
  const table = job.table('notify')
  if (!table) return undefined
  const mail = table.text('mail', ADDRESS_CHARS_MAX)
  const web = table.text('web', URL_CHARS_MAX)
  const on = table.texts('on', { countMax: ON_COUNT_MAX, charsMax: 63 })
  table.refuseOthers({})
  if (mail === undefined && web === undefined)
    throw malformedJob(['notify'], 'expected a recipient: `{ mail: ADDRESS }` or `{ web: URL }`')
  if (mail !== undefined && !ADDRESS.test(mail)) throw malformedJob(['notify', 'mail'], 'expected an email address')
  if (web !== undefined && !WEB_URL.test(web))
    throw malformedJob(['notify', 'web'], 'expected an http or https URL without credentials')
  const wrong = on.findIndex((name) => !isEventName(name))
  if (wrong !== -1)
    throw malformedJob(['notify', 'on', wrong], 'expected `begin`, `end`, `fail` or the name of an event')
  return { ...(mail !== undefined && { mail }), ...(web !== undefined && { web }), on: on.length > 0 ? on : ['end'] }
}
