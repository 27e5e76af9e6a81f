import type { JobView, Notice } from '../protocol/index.ts'

/** A notification about a job, as sent by mail or webhook. */
export interface Notification extends Notice {
  /** `JOB/NUMBER/EVENT`, followed by the element and unit if any. It stays the same on redelivery. */
  readonly id: string
  readonly job: string
  readonly name: string
  /** One line for people. Chat services display this field. */
  readonly text: string
  /** At the job's end: its latest warning about lost work, if any. */
  readonly warning?: string
}

export function toNotification(
  { id: job, description }: Pick<JobView, 'id' | 'description'>,
  notice: Notice,
  warning?: string,
): Notification {
  const { event, number, unit, element, state, reason, data } = notice
  const { name } = description
  const detail = reason ?? data
  const text = `[${state ?? event}] job ${name} (${job})${detail ? `: ${detail}` : ''}${warning ? `; warning: ${warning}` : ''}`
  const by = [element, unit].filter((part) => part !== undefined).join('.')
  return {
    id: [job, number, event, ...(by === '' ? [] : [by])].join('/'),
    job,
    name,
    ...notice,
    text,
    ...(warning && { warning }),
  }
}
