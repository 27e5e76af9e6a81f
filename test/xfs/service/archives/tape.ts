import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../../support/machine.ts'

/** A site's own put and get commands, which keep bundles in a directory and can be made slow or faulty. */
const SCRIPT = `
cd "$(dirname "$0")"
if [ -e "reject-$1" ]; then exit 77; fi
case $1 in put) from=$2 to=shelf/$3 ;; get) from=shelf/$3 to=$2 ;; esac
head -c 700 "$from" >"$to" || exit
if [ -e "hold-$1" ]; then
  touch held
  while [ -e "$PWD/hold-$1" ]; do sleep 0.1; done
fi
if [ -e "fail-$1" ]; then echo 'drive 3 has jammed' >&2; exit 7; fi
cp "$from" "$to"
if [ -e "corrupt-$1" ]; then sed -i s/precious/PRECIOUS/ "$to"; fi
`

type Fault = `${'hold' | 'fail' | 'corrupt' | 'reject'}-${'put' | 'get'}`

export class Tape {
  readonly shelf: string
  readonly #directory: string

  constructor(directory: string) {
    this.#directory = directory
    this.shelf = join(directory, 'shelf')
    mkdirSync(this.shelf, { recursive: true })
    writeFileSync(join(directory, 'site.sh'), SCRIPT)
  }

  /** An entry for `plugins.xfs.archives`. */
  get settings(): object {
    const command = (verb: string): string[] => ['sh', join(this.#directory, 'site.sh'), verb, '{file}', '{name}']
    return { put: command('put'), get: command('get') }
  }

  get bundles(): string[] {
    return readdirSync(this.shelf).sort()
  }

  /** Starts a fault, which lasts until it is disposed of. */
  inject(fault: Fault): Disposable {
    const path = join(this.#directory, fault)
    writeFileSync(path, '')
    return { [Symbol.dispose]: () => rmSync(path, { force: true }) }
  }

  /** Waits until a command has stopped midway. */
  async untilHeld(): Promise<void> {
    const path = join(this.#directory, 'held')
    await until('a command is held', () => existsSync(path))
    rmSync(path)
  }
}
