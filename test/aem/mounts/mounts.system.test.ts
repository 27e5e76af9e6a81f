import { execFileSync, spawnSync } from 'node:child_process'
import {
  existsSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { listVolumeMounts } from '../../../lib/common/index.ts'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'
import { makeMinimalRoot } from '../execution/minimal-root.ts'
import { slurmShell } from '../slurm/shell.ts'

/** n1 runs the user's units as they are. n2 belongs to another member, so it isolates them under a separate user. */
describe.skipIf(whyUnavailable(['fusermount3', 'bwrap']))('jobs that mount volumes', () => {
  const machines: Machine[] = []
  const on = (node: string): string[] => ['--where', `Name == "${node}"`]
  let scratch: string
  let first: Member
  let second: Member
  let here: Machine

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'roost-test-'))
    makeMinimalRoot(join(scratch, 'images/little'))
    const settings = async () => ({ ...(await stablePort()), TMPDIR: scratch })
    const config = { all: `plugins: { aem: { cores: 2, copies: 1, images: ${scratch}/images } }` }
    ;[first, second] = (await gridOf(2, machines, settings, config)) as [Member, Member]
    here = first.machine
    await here.json('fs', 'mk', 'work', '--encrypted')
    mkdirSync(join(here.home, 'work'))
    await here.json('fs', 'mount', 'work', 'work')
    mkdirSync(join(here.home, 'work/a b'))
    writeFileSync(join(here.home, 'work/a b/in'), 'input\n')
  })

  afterAll(async () => {
    await here.run('fs', 'unmount', 'work')
    for (const directory of jobMounts()) execFileSync('fusermount3', ['-uz', directory])
    await Promise.all(machines.map((machine) => machine.end()))
    rmSync(scratch, { recursive: true })
  })

  afterEach(() => expect(readdirSync(scratch).filter((name) => name.startsWith('roost-mounts-'))).toEqual([]))

  const jobMounts = (): string[] =>
    listVolumeMounts()
      .map(({ directory }) => directory)
      .filter((path) => path.startsWith(scratch))
  const stored = async (path: string): Promise<string> => (await here.run('fs', 'cat', `work:/${path}`)).stdout

  /** Starts a script on n1. It has written to descriptor 3, which is the volume's file `name`, and waits for `go`. */
  async function start(name: string, rest: string): Promise<{ id: string; go: () => void }> {
    const flag = join(scratch, name)
    const run = `exec 3>work/${name}; echo before >&3; echo $TMPDIR >${flag}.tmp; touch ${flag}; while [ -e ${flag} ]; do sleep 0.1 3>&-; done; ${rest}`
    const { id } = await here.ask('/v1/jobs', { job: { run, mounts: ['work:/'], where: 'Name == "n1"' } })
    await until('the job has started', () => existsSync(flag))
    return { id, go: () => rmSync(flag) }
  }

  test("cleaning the worker's temporary directory leaves a mounted volume alone", async () => {
    const { id, go } = await start(
      'cleaned',
      'mkdir work/d && mv work/cleaned work/d/ && mv work/d/cleaned work/ && rmdir work/d',
    )
    const root = dirname(jobMounts()[0]!)
    expect(execFileSync('find', [root, '-mindepth', '2', '-print', '-delete'], { encoding: 'utf8' })).toBe('')
    expect(spawnSync('rm', ['-rf', root], { encoding: 'utf8' }).stderr).toContain('busy')
    go()
    expect(await here.run('wait', id)).toMatchObject({ status: 0 })
    expect(await stored('cleaned')).toBe('before\n')
    expect(await stored('a b/in')).toBe('input\n')
  })

  test.each(['n1', 'n2'])('exit 143 is not taken for a signal on %s', async (node) => {
    const job = { run: 'exit 143', mounts: ['work:/'], where: `Name == "${node}"` }
    const { id } = await here.ask('/v1/jobs', { job })
    await here.run('wait', id)
    expect(await here.json('show', id)).toMatchObject({ units: [{ exit: { kind: 'exited', code: 143 } }] })
  })

  test('a mount in a system directory gets a warning, and no workflow profile', async () => {
    const directory = mkdtempSync('/var/tmp/roost-test-')
    try {
      expect((await here.run('fs', 'mount', 'work', directory)).stderr).toContain('nodes cannot mount')
      const refused = await slurmShell(here, 'roost slurm profile snakemake', { cwd: directory })
      expect(refused).toMatchObject({ status: 7, stdout: '', stderr: expect.stringContaining('nodes cannot mount') })
    } finally {
      await here.run('fs', 'unmount', directory)
      rmSync(directory, { recursive: true })
    }
  })

  test.each([
    ['plain', on('n1')],
    ['isolated', [...on('n2'), '--isolate']],
    ['contained', [...on('n2'), '--container=little']],
  ])('%s units read and write them', async (name, flags) => {
    const mounts = ['--mount=work:/a b=/roost-test/data:ro', '--mount=work:/']
    const outcome = await here.run(
      'run',
      ...flags,
      ...mounts,
      `cat /roost-test/data/in >work/${name} && ! touch /roost-test/data/no`,
    )
    expect(outcome).toMatchObject({ status: 0, stderr: expect.stringContaining('Read-only file system') })
    expect(await stored(name)).toBe('input\n')
    expect(existsSync('/roost-test')).toBe(false)
  })

  test('a job from inside a mounted volume runs in that directory on every node', async () => {
    const cwd = join(here.home, 'work/a b')
    const wrap = `srun sh -c 'echo "$(pwd) $(cat in)" >../rank$SLURM_PROCID'; cat ../rank0 ../rank1`
    expect(await here.runWith({ cwd }, 'submit', '--wait', '--nodes=2', '--output=log', '--wrap', wrap)).toMatchObject({
      status: 0,
    })
    expect(readFileSync(join(cwd, 'log'), 'utf8')).toBe(`${cwd} input\n`.repeat(2))
    expect((await here.run('logs', '@last')).stdout).toBe(`${cwd} input\n`.repeat(2))
    expect((await here.runWith({ cwd }, 'run', ...on('n2'), 'pwd')).stdout).toBe(`${cwd}\n`)
  })

  test("another member's machine mounts only the named directories, and still shows a log from there", async () => {
    await here.json('fs', 'mk', 'plain')
    await here.json('fs', 'put', '-r', join(here.home, 'work/a b'), 'plain:/')
    await here.json('fs', 'mkdir', 'plain:/own')
    await here.json('fs', 'ln', '-s', 'own', 'plain:/latest')
    await here.json('fs', 'snap', 'create', 'plain', 'kept')
    const mounts = ['--mount=plain:/latest=/roost-test/rw', '--mount=plain:/.snap/kept/a b=/roost-test/ro:ro']
    const wrap =
      'cd /roost-test/rw; mkdir d; exec 3<>d/f; rm d/f; echo gone >&3; cp ../ro/in d/a; mv d/a b; ln b c; cat c'
    const flags = [...on('n2'), ...mounts, '--output=/roost-test/rw/log']
    const cwd = mkdtempSync(join(scratch, 'folder-'))
    const outcome = await here.runWith({ cwd }, 'submit', '--wait', ...flags, '--wrap', `set -e; ${wrap}`)
    expect(outcome.status, outcome.stderr).toBe(0)
    expect((await here.run('fs', 'cat', 'plain:/own/c')).stdout).toBe('input\n')
    expect((await here.run('logs', '@last')).stdout).toBe('input\n')
  })

  test("Slurm's commands control an array that is large enough for ranges", async () => {
    const script = `set -e
      id=$(sbatch --parsable -w n1 -a 1-70 -o out%a --wrap 'case $SLURM_ARRAY_TASK_ID,$SLURM_RESTART_COUNT in
        [1-4],|[57],1) echo ok;; 5,) scontrol requeue $SLURM_JOB_ID; sleep 600;; 6,) exit 3;; *) touch asleep; sleep 600;; esac')
      until [ -e asleep ]; do sleep 0.2; done
      scancel $id"_[9-69]" $id"_8"
      until [ "$(squeue -hj $id"_7" -o %t)" = R ]; do sleep 0.5; done
      scontrol requeue $id"_7"
      roost wait $id"_"{1..7} >&2 || true
      scancel $id
      roost wait $id >&2 || true
      sacct -XnPj $id -o State | uniq -c | xargs; cat out[1-7] | grep -cx ok`
    const { stdout, stderr } = await slurmShell(here, script, { cwd: join(here.home, 'work') })
    expect(stdout, stderr).toBe('5 COMPLETED 1 FAILED 1 COMPLETED 63 CANCELLED\n6\n')
  })

  test('a unit does not start with a missing directory, or with a link as its mount point', async () => {
    const missing = await here.run('run', ...on('n1'), '--mount=work:/', '--mount=work:/typo', 'true')
    expect(missing).toMatchObject({ status: 126, stderr: expect.stringContaining('cannot mount work:/typo') })
    const cwd = join(here.home, 'linked')
    mkdirSync(join(cwd, 'real'), { recursive: true })
    symlinkSync('real', join(cwd, 'work'))
    const linked = await here.runWith({ cwd }, 'run', ...on('n2'), '--here', '--mount=work:/', 'true')
    expect(linked).toMatchObject({ status: 126, stderr: expect.stringContaining('work is not a directory') })
  })

  test('a session sees the mounts, and a killed unit keeps what it wrote', async () => {
    const { id } = await start('killed', '')
    expect((await here.run('exec', id, 'cat work/a*/in')).stdout).toBe('input\n')
    await here.json('signal', id, 'KILL')
    expect((await here.run('wait', id)).status).toBe(137)
    expect(await stored('killed')).toBe('before\n')
  })

  test('a unit that loses a mount fails, although it exits with 0', async () => {
    const { id, go } = await start('lost', 'exit 0')
    execFileSync('umount', ['--force', '--lazy', ...jobMounts()])
    go()
    expect((await here.run('wait', id)).status).toBe(73)
  })

  test('the next daemon saves and unmounts for units that continued or ended without one', async () => {
    const [continuing, ending] = await Promise.all([
      start('continued', 'echo after >&3'),
      start('ended', `touch ${scratch}/over`),
    ])
    await here.kill(first.daemon)
    const link = dirname(readFileSync(join(scratch, 'continued.tmp'), 'utf8'))
    lutimesSync(link, 0, 0)
    ending.go()
    await until('the script is over', () => existsSync(join(scratch, 'over')))
    first.daemon = await here.up()
    await until('the link to TMPDIR is safe from cleaners', () => lstatSync(link).mtimeMs > 0)
    continuing.go()
    expect(await here.run('wait', continuing.id, ending.id)).toMatchObject({ status: 0 })
    expect([await stored('continued'), await stored('ended')]).toEqual(['before\nafter\n', 'before\n'])
    expect(lstatSync(link, { throwIfNoEntry: false })).toBeUndefined()
  })

  test("a machine's owner can refuse mounts, and `why` says so", async () => {
    await second.machine.kill(second.daemon, 'SIGTERM')
    second.machine.configure('plugins: { aem: { copies: 1, mounts: false } }')
    await second.machine.up()
    await until(
      'n2 is back',
      async () => (await here.ask('/find', { where: 'Volumes == true && Mounts =!= true' })).nodes.length === 1,
    )
    await here.runWith({ stdin: 'run: "true"' }, 'submit', ...on('n2'), '--mount=work:/', '-')
    expect((await here.run('why', '@last')).stdout).toMatch(/n2.*plugins\.aem\.mounts|plugins\.aem\.mounts.*n2/)
  })
})
