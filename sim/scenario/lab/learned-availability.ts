import {
  estimateAvailability,
  guessAvailability,
  NO_UPTIME,
  recordDowntime,
  recordGuess,
  recordSuspend,
  recordUptime,
  type Availability,
  type Uptime,
} from '../../../overlay/discovery/index.ts'
import type { LabMachine } from './calendar.ts'

/** What a machine's daemon has guessed and learned about its availability. */
export class LearnedAvailability {
  readonly #machine: LabMachine
  readonly #calendarMs: () => number
  #uptime: Uptime
  #sampledMs: number

  /** `calendarMs` reads the calendar's uncompressed time. */
  constructor(machine: LabMachine, calendarMs: () => number) {
    this.#machine = machine
    this.#calendarMs = calendarMs
    this.#uptime = recordGuess(NO_UPTIME, guessAvailability(machine.signs))
    this.#sampledMs = calendarMs()
  }

  get current(): Availability {
    return estimateAvailability(this.#uptime, this.#machine.setting)
  }

  /** Records the time since the last record as uptime. */
  noteUptime(): void {
    this.#uptime = recordUptime(this.#uptime, this.#takeElapsedMs())
  }

  /** Records the time since the last record as one absence. */
  noteDowntime(): void {
    this.#uptime = recordDowntime(this.#uptime, this.#takeElapsedMs())
  }

  noteSuspend(): void {
    this.#uptime = recordSuspend(this.#uptime)
  }

  #takeElapsedMs(): number {
    const sinceMs = this.#sampledMs
    this.#sampledMs = this.#calendarMs()
    return this.#sampledMs - sinceMs
  }
}
