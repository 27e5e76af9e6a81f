import { RoostError, type Plain } from '../../../../overlay/index.ts'
import type { Draft, Origin } from '../../draft.ts'

export interface OptionValue {
  readonly value: string
  readonly origin: Origin
}

/** The options of a Slurm script by long name. Problems go to the draft, so that all are reported at once. */
export class Options extends Map<string, OptionValue> {
  readonly draft: Draft

  constructor(draft: Draft) {
    super()
    this.draft = draft
  }

  /** Returns the result of `read`, or records its error and returns undefined. */
  attempt<Result>(read: () => Result): Result | undefined {
    return this.draft.attempt(read)
  }

  /** Reads an option if it is given. An error without a position is reported at the option. */
  with<Result>(name: string, read: (option: OptionValue) => Result): Result | undefined {
    const option = this.get(name)
    if (!option) return undefined
    return this.attempt(() => {
      try {
        return read(option)
      } catch (thrown) {
        if (!(thrown instanceof RoostError) || thrown.data?.['source'] !== undefined) throw thrown
        throw this.draft.fault(option.origin, thrown.message, { code: thrown.code })
      }
    })
  }

  count(name: string): number | undefined {
    return this.with(name, ({ value }) => {
      const [, digits, kilo] = /^\+?0*([1-9]\d{0,8})(k?)$/i.exec(value) ?? []
      if (digits === undefined) throw invalid('expected a whole number of at least 1')
      return Number(digits) * (kilo ? 1024 : 1)
    })
  }

  /** Sets a job field from an option and validates it right away. `convert` returns undefined to leave it unset. */
  translate(
    name: string,
    path: readonly [string, ...string[]],
    convert: (value: string, origin: Origin) => Plain | undefined = (value) => value,
  ): void {
    this.with(name, ({ value, origin }) => {
      const converted = convert(value, origin)
      if (converted !== undefined) this.draft.setChecked(path, converted, origin)
    })
  }
}

export function invalid(message: string): RoostError {
  return new RoostError('JOB_MALFORMED', message)
}

export function unsupported(message: string): RoostError {
  return new RoostError('JOB_FIELD_UNSUPPORTED', message)
}

/** Converts a Slurm size to bytes. The default unit is MiB. */
export function slurmBytes(text: string): number {
  const [, count, unit] = /^(\d{1,12})(?:([KMGT])i?)?B?$/i.exec(text) ?? []
  if (count === undefined) throw invalid('expected a whole size such as `512` (MiB) or `8G`')
  return Number(count) * 1024 ** ('KMGT'.indexOf(unit?.toUpperCase() ?? 'M') + 1)
}
