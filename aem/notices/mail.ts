import { mailMessage } from '../../lib/common/index.ts'
import type { Notification } from './notification.ts'

export function messageFor(to: string, notification: Notification): string {
  const { id, job, name, event, state, exitCode, reason, data, unit, element, atMs } = notification
  const by = [element === undefined ? '' : `element ${element}`, unit === undefined ? '' : `unit ${unit}`]
  const lines = {
    Job: `${name} (${job})`,
    Event: event,
    State: state && `${state}, exit status ${exitCode}`,
    Reason: reason,
    Warning: notification.warning,
    Data: data,
    By: by.filter((part) => part !== '').join(', ') || undefined,
    Time: new Date(atMs).toISOString(),
  }
  return mailMessage({ to, id, subject: `${name}: ${state ?? (event === 'begin' ? 'started' : event)}`, lines })
}
