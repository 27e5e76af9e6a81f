import { execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { ROOT } from '../scripts/docs/pages.ts'
import { Machine, NO_ISOLATION } from './support/machine.ts'
import { whyUnavailable } from './support/test-cluster.ts'

/** This machine's Perl would make x86 system calls with Arm's numbers. */
const WITHOUT_PERL = ['unshare', '-m', 'sh', '-c', 'mount --bind /dev/null /usr/bin/perl && exec "$@"', '-']
/** On a share of a core, an emulated daemon misses its own timeouts. */
const FULL_CORE = ['nice', '-n', '-15']

test.skipIf(whyUnavailable(['qemu-aarch64']))(
  'the arm64 tarball joins a grid and runs a job under qemu-user',
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'roost-arm64-'))
    onTestFinished(() => rmSync(dir, { recursive: true }))
    const build = ['scripts/package/main.ts', '--arch', 'arm64', '--fast', '--tarball', '--out', dir]
    const tarball = (await promisify(execFile)(process.execPath, build, { cwd: ROOT })).stdout.trim()
    execFileSync('tar', ['-xf', tarball, '--strip-components=1', '-C', dir])
    // A wrapper takes the place of binfmt_misc, which would change the whole machine.
    const node = join(dir, 'lib/roost/node_modules/.bin/node')
    renameSync(node, `${node}.arm64`)
    writeFileSync(node, '#!/bin/sh\nexec qemu-aarch64 -cpu cortex-a72 -L /usr/aarch64-linux-gnu "$0.arm64" "$@"\n', {
      mode: 0o755,
    })
    const [first, arm] = [
      new Machine(),
      new Machine({ ROOST_NAME: 'arm', ROOST_SOFTWARE: 'sh' }, [...WITHOUT_PERL, ...FULL_CORE], join(dir, 'bin/roost')),
    ]
    onTestFinished(async () => void (await Promise.all([first.end(), arm.end()])))
    // Isolation needs an arm64 kernel.
    arm.configure(NO_ISOLATION)
    await first.up()
    await arm.up('--join', (await first.json('invite')).ticket)
    expect(await arm.json('status')).toMatchObject({ name: 'arm' })
    const job = await first.run('run', '--where', 'Name == "arm" && ArmBits == 64', '--', 'echo', 'hi')
    expect(job).toMatchObject({ status: 0, stdout: 'hi\n' })
  },
)
