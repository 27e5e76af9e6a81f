import { setTimeout as sleep } from 'node:timers/promises'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { elementIdOf, isRegistryImage, type JobEvent } from '../../protocol/index.ts'
import type { Job, Why } from '../../service/index.ts'
import { readingHeaders, requestJson } from '../../client/index.ts'

/** The delay between progress lines grows from the first value to the last. */
const POLL_MS = { first: 1_000, last: 10_000 }

/**
 * Prints the progress of image pulls and environment builds, and waits for the results of earlier jobs.
 * Jobs that start within a second cause no requests.
 */
export class SetupProgress {
  readonly #context: CommandContext
  readonly #id: string
  /** The job, or its elements, that have nodes but have not started. */
  readonly #starting = new Set<string>()
  #isPolling = false
  #last: string | undefined

  constructor(context: CommandContext, id: string) {
    this.#context = context
    this.#id = id
  }

  handleEvent(event: JobEvent, id = this.#id): void {
    if (event.type === 'elements')
      for (const one of event.events) this.handleEvent(one.event, elementIdOf(id, one.element))
    else if (event.type === 'placed') this.#starting.add(id)
    else if (['unit-started', 'queued', 'ended'].includes(event.type)) this.#starting.delete(id)
    if (this.#starting.size > 0 && !this.#isPolling) void this.#poll()
  }

  async #poll(): Promise<void> {
    this.#isPolling = true
    let description: Job['description']
    for (let delayMs = POLL_MS.first; this.#starting.size > 0; delayMs = Math.min(POLL_MS.last, 1.25 * delayMs)) {
      const [id = ''] = this.#starting
      await sleep(delayMs, undefined, { ref: false })
      if (this.#context.signal.aborted) return
      if (!this.#starting.has(id)) continue
      description ??= (await this.#ask<Job>(id, ''))?.description
      // Other jobs have nothing to report, so `#isPolling` stays set for good.
      if (description && !mayReport(description)) return
      const activity = description && (await this.#ask<Why>(id, '/why'))?.activity
      if (activity === undefined || activity === this.#last || !this.#starting.has(id)) continue
      this.#last = activity
      this.#context.output.progress(activity)
    }
    this.#isPolling = false
  }

  /** Ignores errors, because the event stream reports those that matter. */
  #ask<Answer>(id: string, path: string): Promise<Answer | undefined> {
    return readingHeaders(this.#context, id)
      .then((headers) => requestJson<Answer>(this.#context, `/jobs/${id}${path}`, { headers }))
      .catch(() => undefined)
  }
}

function mayReport({ envFrom, container, stage }: NonNullable<Job['description']>): boolean {
  return Boolean(envFrom ?? stage.results ?? stage.from) || isRegistryImage(container)
}
