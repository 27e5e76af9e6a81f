import { StateFile } from '../../../lib/common/disk/index.ts'
import {
  AVAILABILITY_SETTINGS,
  availabilityAttributes,
  estimateAvailability,
  explainAvailability,
  guessAvailability,
  Mutex,
  NO_UPTIME,
  recordDowntime,
  recordGuess,
  recordSuspend,
  recordUptime,
  RESTART_MS_MAX,
  RoostError,
  shape,
} from '../../../overlay/index.ts'
import type {
  Attributes,
  AvailabilitySetting,
  Log,
  MachineSigns,
  Runtime,
  ShapeOf,
  Uptime,
} from '../../../overlay/index.ts'
import type { AvailabilityReport } from '../../api/index.ts'

/** How often uptime is stored. After a crash, up to this much of it counts as downtime. */
const SAVE_MS = 300_000

const settingShape = shape.optional(shape.oneOf(...AVAILABILITY_SETTINGS))
const storedShape = shape.record({
  savedAtMs: shape.real,
  uptime: shape.record({
    kind: shape.oneOf('always', 'sometimes', 'unknown'),
    share: shape.real,
    upMs: shape.real,
    downMs: shape.real,
    streakMs: shape.real,
    guessReason: shape.optional(shape.text(256)),
  }),
  /** The value of the last command or flag, and the configured value that it overrode. */
  chosen: settingShape,
  overridden: settingShape,
})
type Stored = ShapeOf<typeof storedShape>
type Choice = Pick<Stored, 'chosen' | 'overridden'>

interface Parts {
  readonly path: string
  readonly runtime: Pick<Runtime, 'nowMs' | 'wallMs'>
  readonly log: Pick<Log, 'warn'>
  readonly isEphemeral?: boolean | undefined
}

/** Keeps this machine's uptime and its owner's setting, from which its advertised availability follows. */
export class OwnAvailability {
  /** Whether the machine is about to be suspended or shut down. */
  isGoingAway = false
  readonly #parts: Parts
  readonly #file: StateFile<Stored>
  readonly #mutex = new Mutex()
  #uptime: Uptime = NO_UPTIME
  #choice: Choice = {}
  #configured: AvailabilitySetting | undefined
  #sampledMs: number
  #savedMs = -Infinity
  #saveError: unknown

  constructor(parts: Parts, configured?: AvailabilitySetting) {
    const { path, runtime, log } = parts
    this.#parts = parts
    this.#sampledMs = this.#nowMs
    this.#file = new StateFile({
      path,
      version: 1,
      parse: (value) => storedShape(value, path),
      onDamage: { type: 'set-aside', log },
    })
    const stored = this.#file.read()
    if (stored) {
      const { uptime, savedAtMs, ...choice } = stored
      this.#uptime = recordDowntime(uptime, runtime.wallMs - savedAtMs)
      this.#choice = choice
    }
    this.configure(configured)
  }

  report(): AvailabilityReport {
    const setting = this.#choice.chosen ?? this.#configured ?? 'auto'
    const availability = estimateAvailability(this.#uptime, setting)
    return { setting, ...availability, ...explainAvailability(availability, this.#uptime.guessReason) }
  }

  attributes(): Attributes {
    return availabilityAttributes(this.report(), this.isGoingAway, this.#parts.isEphemeral)
  }

  /** Applies the configuration. A value that has changed since the last command replaces that command's. */
  configure(configured: AvailabilitySetting | undefined): void {
    this.#configured = configured
    if (configured !== undefined && configured !== this.#choice.overridden) this.#choice = {}
  }

  /** Guesses from the machine's signs, unless its uptime has already shown more. */
  guess(signs: MachineSigns): void {
    this.#uptime = recordGuess(this.#uptime, guessAvailability(signs))
  }

  /** Notes that the machine is about to be suspended, or just was. */
  noteSuspend(): void {
    this.#sample()
    this.#uptime = recordSuspend(this.#uptime)
    void this.save()
  }

  /** Stores and then applies the owner's choice. */
  choose(chosen: AvailabilitySetting): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#parts.isEphemeral && chosen !== 'sometimes')
        throw new RoostError('CONFLICT', 'this machine is ephemeral, so its availability is `sometimes`', {
          hint: 'if it keeps its data directory, remove `ephemeral` from its configuration and restart the daemon',
        })
      const choice = { chosen, ...(this.#configured && { overridden: this.#configured }) }
      await this.#write(choice)
      this.#choice = choice
    })
  }

  /** Records the time since the last call. Call it often: a long gap means that the daemon was not running. */
  async tick(): Promise<void> {
    this.#sample()
    if (this.#sampledMs - this.#savedMs >= SAVE_MS) await this.save()
  }

  /** Stores the uptime. Never rejects. */
  async save(): Promise<void> {
    this.#savedMs = this.#nowMs
    try {
      await this.#mutex.run(() => this.#write(this.#choice))
      this.#saveError = undefined
    } catch (error) {
      this.#saveError = error
      this.#parts.log.warn({ error }, "failed to store this machine's uptime")
    }
  }

  /** Repeats a save that has failed, and rejects if it fails again. */
  async retrySave(): Promise<void> {
    if (this.#saveError) await this.save()
    if (this.#saveError) throw this.#saveError
  }

  #sample(): void {
    const nowMs = this.#nowMs
    const elapsedMs = Math.max(0, nowMs - this.#sampledMs)
    this.#uptime = (elapsedMs < RESTART_MS_MAX ? recordUptime : recordDowntime)(this.#uptime, elapsedMs)
    this.#sampledMs = nowMs
  }

  #write(choice: Choice): Promise<void> {
    this.#sample()
    return this.#file.write({ ...choice, savedAtMs: this.#parts.runtime.wallMs, uptime: this.#uptime })
  }

  /** Reads a clock that runs during a suspend. The steady clock does so only on Linux. */
  get #nowMs(): number {
    const { runtime } = this.#parts
    return process.platform === 'linux' ? runtime.nowMs : runtime.wallMs
  }
}
