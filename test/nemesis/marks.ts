import { appendFileSync, chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export interface Mark {
  /** The job's name and the element's index, as `NAME/INDEX`. */
  readonly unit: string
  readonly attempt: number
  readonly event: string
}

/** A file outside the grid to which jobs append. It shows what really ran, whatever the job logs say. */
export class Marks {
  readonly directory = mkdtempSync(join(tmpdir(), 'roost-marks-'))
  readonly #log = join(this.directory, 'log')
  readonly #hurry = join(this.directory, 'hurry')
  /** Gives a job's script `$unit`, `mark EVENT` and `rest SECONDS`. */
  readonly prelude = `unit=$ROOST_JOB_NAME/\${ROOST_ARRAY_INDEX:-0}
    mark() { echo $unit $ROOST_ATTEMPT $1 >>${this.#log}; }
    rest() { [ -e ${this.#hurry} ] || sleep $1; }`

  constructor() {
    writeFileSync(this.#log, '')
    // Other members' jobs run under their own user ids.
    chmodSync(this.#log, 0o666)
    chmodSync(this.directory, 0o777)
  }

  /** Makes the jobs skip their remaining rests. */
  hurry(): void {
    writeFileSync(this.#hurry, '')
  }

  /** Returns the marks of the jobs whose names have this prefix, oldest first. */
  read(prefix: string): Mark[] {
    const lines = readFileSync(this.#log, 'utf8').split('\n')
    return lines.filter((line) => line.startsWith(prefix)).map(parseMark)
  }

  add({ unit, attempt, event }: Mark): void {
    appendFileSync(this.#log, `${unit} ${attempt} ${event}\n`)
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true })
  }
}

export function parseMark(line: string): Mark {
  const [unit = '', attempt, event = ''] = line.split(' ')
  return { unit, attempt: Number(attempt), event }
}
