// Deploys an installed tarball through real sshd servers in network namespaces, to an ordinary user with a shared home.
import { execFile, execFileSync, spawn } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { ROOT } from '../../../../scripts/docs/pages.ts'
import { Machine, until } from '../../../support/machine.ts'
import { addressOf, TestInternet, whyNoNamespaces, type TestHost } from '../../../support/namespaces.ts'
import { hasSshd } from '../../../support/sshd.ts'

const UID = 47_211

/** Starts an sshd with its own host name and processes, which all end with it. */
async function startHost(dir: string, { through }: TestHost, name: string): Promise<void> {
  const script = `hostname ${name}; mount --bind passwd /etc/passwd; mount -t tmpfs none /run; mkdir /run/sshd
    /usr/sbin/sshd -D -f "$PWD/sshd_config" -o PidFile="$PWD/${name}.pid" & wait`
  const unshare = ['unshare', '--uts', '--mount', '--pid', '--mount-proc', '--kill-child', 'sh', '-ec', script]
  const child = spawn(through[0], [...through.slice(1), ...unshare], { cwd: dir, stdio: 'inherit' })
  onTestFinished(() => void child.kill('SIGKILL'))
  await until(`sshd runs on ${name}`, () => existsSync(join(dir, `${name}.pid`)))
}

test.skipIf(!hasSshd || whyNoNamespaces())(
  'installs, joins, upgrades and restores machines behind a jump host',
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'roost-deploy-'))
    const internet = new TestInternet()
    onTestFinished(() => {
      internet.end()
      rmSync(dir, { recursive: true, force: true, maxRetries: 10 })
    })
    chmodSync(dir, 0o755)
    const build = ['scripts/package/main.ts', '--fast', '--tarball', '--out', dir]
    const tarball = (await promisify(execFile)(process.execPath, build, { cwd: ROOT })).stdout.trim()
    execFileSync('tar', ['-xf', tarball, '--strip-components=1', '-C', dir])
    for (const key of ['host', 'user'])
      execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(dir, key)])
    const [here, gate, inner] = [internet.publicHost(), internet.publicHost(), internet.publicHost()]
    mkdirSync(join(dir, 'home'))
    const files = {
      passwd: `${readFileSync('/etc/passwd', 'utf8')}lab:*:${UID}:${UID}::${dir}/home:/bin/bash\n`,
      // Also records the command lines that arrive.
      'home/.bashrc':
        'echo Welcome; echo "$BASH_EXECUTION_STRING" >>~/commands; export ROOST_SOFTWARE=sh ROOST_DEDICATED=true ROOST_NAT64=off ROOST_SIGNS_DIR=/dev/null\n',
      sshd_config: `HostKey ${dir}/host\nAuthorizedKeysFile ${dir}/user.pub\nStrictModes no\nUsePAM no\n`,
      ssh_config: `Host gate\nHostName ${addressOf(gate)}\nHost inner\nHostName ${addressOf(inner)}\nProxyJump gate
      Host off\nHostName 127.0.0.1
      Host *\nUser lab\nIdentityFile ${dir}/user\nStrictHostKeyChecking no\nUserKnownHostsFile ${dir}/known\n`,
      hosts: `gate Room="it's $(B)" --cores 1\ninner --availability always\n`,
    }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text)
    execFileSync('chown', ['-R', `${UID}:${UID}`, join(dir, 'home')])
    await Promise.all([startHost(dir, gate, 'gate'), startHost(dir, inner, 'inner')])
    const machine = new Machine(
      { ROOST_LISTEN: addressOf(here), ROOST_SOFTWARE: 'sh' },
      here.through,
      join(dir, 'bin/roost'),
    )
    onTestFinished(() => machine.end())
    await machine.up()
    const deploy = async (...args: string[]) => {
      const outcome = await machine.run(
        '--json',
        'deploy',
        '-F',
        `${dir}/ssh_config`,
        '--hosts',
        `${dir}/hosts`,
        ...args,
      )
      return { ...outcome, ...JSON.parse(outcome.stdout || '{}') }
    }

    const first = await deploy('off')
    expect(first, first.stdout + first.stderr).toMatchObject({
      status: 1,
      hosts: [
        { host: 'off', result: 'failed', error: expect.stringContaining('Connection refused') },
        { host: 'gate', result: 'installed', name: 'gate', availability: { kind: 'unknown' } },
        { host: 'inner', result: 'installed', name: 'inner', availability: { kind: 'always', isStated: true } },
      ],
    })
    await machine.untilAlive(3)
    const where = `Room == "it's $(B)" && JobCores == 1`
    expect(await machine.run('run', '--where', where, '--', 'echo', 'hi')).toMatchObject({ status: 0, stdout: 'hi\n' })
    expect(readFileSync(join(dir, 'home/commands'), 'utf8')).not.toContain('roost1-')

    const same = (result: string) => ({ status: 0, hosts: first.hosts.slice(1).map(({ id }) => ({ id, result })) })
    const daemonPid = () => readFileSync(join(dir, 'home/.local/share/roost/daemon.pid'), 'utf8')
    const before = daemonPid()
    expect(await deploy()).toMatchObject(same('current'))
    expect(daemonPid()).toBe(before)
    // The daemons have this variable, and later ssh sessions lack it.
    writeFileSync(join(dir, 'home/.bashrc'), files['home/.bashrc'].replace(' ROOST_SOFTWARE=sh', ''))
    const versions = join(dir, 'home/.local/lib/roost-versions')
    const [original] = readdirSync(versions).filter((name) => !name.startsWith('.'))
    mkdirSync(join(versions, '0123456789abcdef'))
    expect(await deploy('--package', tarball)).toMatchObject(same('upgraded'))
    expect(daemonPid()).not.toBe(before)
    const launch = JSON.parse(readFileSync(join(dir, 'home/.local/share/roost/launch.json'), 'utf8'))
    expect(launch.env.ROOST_SOFTWARE).toBe('sh')
    const kept = readdirSync(versions).filter((name) => !name.startsWith('.'))
    expect(kept).toHaveLength(2)
    expect(kept).toContain(original)

    // This version runs the installed one, except that it cannot start a daemon.
    const command = join(dir, 'home/.local/bin/roost')
    const working = readlinkSync(command)
    const script = `#!/bin/sh\ncase " $* " in *" up "*) echo 'no such module' >&2; exit 1 ;; esac\nexec ${working} "$@"\n`
    mkdirSync(join(dir, 'broken'))
    writeFileSync(join(dir, 'broken/roost'), script, { mode: 0o755 })
    const broken = join(dir, basename(tarball).replace('roost-', 'broken-'))
    execFileSync('tar', ['-czf', broken, '-C', dir, 'broken'])
    const restored = {
      result: 'failed',
      error: expect.stringMatching(/no such module; the previous version is running again/),
    }
    expect(await deploy('--package', broken)).toMatchObject({ status: 1, hosts: [restored, restored] })
    expect(readlinkSync(command)).toBe(working)
    expect(readdirSync(versions).filter((name) => !name.startsWith('.'))).toEqual(kept)
    await machine.untilAlive(3)
    expect((await machine.json('vo', 'tickets')).tickets).toEqual([])
  },
)
