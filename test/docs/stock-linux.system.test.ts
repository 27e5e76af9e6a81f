import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ROOT } from '../../scripts/docs/pages.ts'
import { whyUnavailable } from '../support/test-cluster.ts'

// Boots Debian with systemd and cgroup v2 in QEMU, with the package installed. The guest's commands and checks are in
// scripts/systemd-vm/stock-linux.sh. The first run downloads the guest's base system.

/** Beside other tests, the guest gets a third of a core and needs half an hour. */
const HANG_MINUTES = 75
const run = promisify(execFile)

describe.skipIf(process.arch !== 'x64' || whyUnavailable(['qemu-system-x86_64', 'mmdebstrap', 'mke2fs']))(
  'on stock Linux',
  () => {
    let packages: string
    let transcript: string

    beforeAll(
      async () => {
        packages = mkdtempSync(join(tmpdir(), 'roost-stock-'))
        await run(process.execPath, ['scripts/package/main.ts', '--fast', '--out', packages], { cwd: ROOT })
        const env = { ...process.env, SCENARIO: 'stock-linux', PACKAGES: packages }
        // timeout(1) signals the whole process group, including QEMU.
        const { stdout } = await run('timeout', [`${HANG_MINUTES}m`, 'scripts/systemd-vm/run.sh'], {
          cwd: ROOT,
          env,
        }).catch((error) => Promise.reject(new Error(`${error.message}${error.stdout}`)))
        transcript = stdout
      },
      (HANG_MINUTES + 5) * 60_000,
    )

    afterAll(() => rmSync(packages, { recursive: true, force: true }))

    test.each([
      'a daemon outlives its login',
      "the example runs on another user's machine",
      'memory is limited from a terminal',
      'memory is limited from a login session',
      "memory is limited from root's shell",
      'a job keeps its limits through a restart',
      'nothing is left after the daemon has stopped',
      'a threaded group is repaired',
      'jobs run in a group that is shared with a shell',
    ])('%s', (step) => expect(transcript).toContain(`passed: ${step}`))
  },
)
