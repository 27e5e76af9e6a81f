import { spawn } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Machine } from './machine.ts'

/** Hides the host's systemd and its units from each command. */
const HIDE = 'mount -t tmpfs none /run && mount -t tmpfs none /etc/systemd && exec "$@"'
/** Keeps the table in the file `table` beside it, and fails if there is a file `denied`. */
const CRONTAB = `#!/bin/sh
cd "\${0%/*}"
if [ -e denied ]; then echo 'You are not allowed to use this program' >&2; exit 1; fi
if [ "$1" = - ]; then cat >table; elif [ -e table ]; then cat table; else echo 'no crontab for you' >&2; exit 1; fi
`

/** A machine without systemd, whose `crontab` is a script. It needs root. */
export class CronMachine extends Machine {
  /** The directory of that script and its files. */
  readonly cronDir = join(this.home, 'bin')
  /** Stands in for the cron daemon, and exits with the test's process at the latest. */
  readonly #crond = spawn('cat', { argv0: 'crond' })

  constructor(settings: Record<string, string> = {}) {
    super(settings, ['unshare', '--mount', 'sh', '-c', HIDE, 'sh'])
    mkdirSync(this.cronDir)
    writeFileSync(join(this.cronDir, 'crontab'), CRONTAB, { mode: 0o755 })
    this.env['PATH'] = `${this.cronDir}:${this.env['PATH']}`
  }

  override async end(): Promise<void> {
    await this.run('down')
    this.#crond.kill()
    await super.end()
  }
}
