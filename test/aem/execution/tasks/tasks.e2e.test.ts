import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { until, type Machine, type Outcome } from '../../../support/machine.ts'
import { gridOf, type Member } from '../../../support/machines.ts'

const SECRET = 'correct-horse-battery'
const machines: Machine[] = []
let members: Member[]
let first: Machine
/** A directory outside the sandboxes, through which tasks and tests wait for each other. */
let flags: string

beforeAll(async () => {
  members = await gridOf(2, machines, { TOKEN: SECRET }, { all: 'plugins: { aem: { cores: 2, users: false } }' })
  first = machines[0]!
  flags = join(first.home, 'flags')
  mkdirSync(flags)
})
afterAll(() => Promise.all(machines.map((machine) => machine.end())))

const run = (...args: string[]): Promise<Outcome> =>
  first.run('run', '--nodes=2', '--tasks=2', `--env=FLAGS=${flags}`, ...args)
const sorted = (text: string): string[] => text.trim().split('\n').toSorted()
const flagged = (name: string): Promise<void> =>
  until(`both tasks are ${name}`, () => [0, 1].every((rank) => existsSync(join(flags, `${name}-${rank}`))))

test('the command runs once, shares its files and secrets with remote tasks, and decides the status', async () => {
  const { status, stdout, stderr } = await run(
    '--secret=TOKEN',
    `mkdir sub && cd sub && echo made >file && export HEADER="Bearer $TOKEN"
    srun sh -c 'echo "$(cat "$0") $ROOST_INDEX $HEADER $1" >out-$SLURM_PROCID; echo $SLURM_PROCID >both
      ! grep -rlF -D skip "$TOKEN" "$ROOST_SANDBOX/../../../../spool" 2>/dev/null' "$PWD/file" "$TOKEN"
    cat out-* both both.node-1; scontrol show hostnames; squeue; exit 3`,
  )
  const made = [0, 1].map((unit) => `made ${unit} Bearer ${SECRET} ${SECRET}\n`).join('')
  expect(stdout).toBe(`${made}0\n1\n127.0.0.1\n127.0.0.2\n`)
  expect(stderr).toContain('several nodes wrote sub/both')
  expect(stderr).toContain('squeue: not available inside a roost job')
  expect(status).toBe(3)
})

function submit(...args: string[]): Promise<Outcome> {
  const cwd = join(first.home, 'project')
  mkdirSync(cwd, { recursive: true })
  return first.runWith({ cwd }, 'submit', `--export=FLAGS=${flags}`, ...args)
}

async function listed(id: string): Promise<{ reason: string; unitsCount: number }> {
  return (await first.json('ps', '--all')).jobs.find((job: { id: string }) => job.id === id)
}

test('a session has srun and the variables of its job, and a finished job counts all its units', async () => {
  const script = `srun sh -c 'touch "$FLAGS/open-$SLURM_PROCID"'; until [ -e "$FLAGS/close" ]; do sleep 0.1; done`
  const id = (await submit('--nodes=2', '--wrap', script)).stdout.trim()
  await flagged('open')
  await until('the job is running', async () => (await first.json('show', id)).units[0].state === 'running')
  const { stdout } = await first.run('exec', id, '--', 'sh', '-c', 'echo $SLURM_NNODES; srun printenv SLURM_NODEID')
  writeFileSync(join(flags, 'close'), '')
  expect(sorted(stdout)).toEqual(['0', '1', '2'])
  await first.run('wait', id)
  expect((await listed(id)).unitsCount).toBe(2)
})

test('inherited variables work as options of srun, and a rerun gets the same values', async () => {
  const script = `srun --time=$LIMIT sh -c 'echo "$0 $1" >>"$FLAGS/inherited"' "$SWEEP" "$LEARNING_RATE"`
  const variables = '--export=LIMIT=00:05:00,LEARNING_RATE=0.0000125,SWEEP=LEARNING_RATE'
  const id = (await submit('--wait', `${variables},FLAGS=${flags}`, '--wrap', script)).stdout.trim()
  expect((await first.run('rerun', '--same', id)).status).toBe(0)
  expect(readFileSync(join(flags, 'inherited'), 'utf8')).toBe('LEARNING_RATE 0.0000125\n'.repeat(2))
  expect((await first.run('show', '--json', id)).stdout).not.toContain('0.0000125')
})

test('a script can rely on common site conventions, and a missing program is reported', async () => {
  const script = 'absent-solver; set -eu; . "$(printenv HOME)/.bashrc"; cd "$SLURM_TMPDIR"; sacct; seff $SLURM_JOB_ID'
  const { status, stdout, stderr } = await submit('--wait', '--array=7', '--wrap', script)
  const warning = /reported: .*absent-solver: .*not found/
  expect([status, stderr]).toEqual([0, expect.stringMatching(warning)])
  expect((await first.run('get', stdout.trim())).stderr).toMatch(warning)
  expect((await listed(stdout.trim())).reason).toBe('its only element is done')
})

test('an array that fits no node says why', async () => {
  const id = (await submit('--array=1-3', '--cpus-per-task=9999', '--wrap', 'true')).stdout.trim()
  await until('the reason is known', async () => (await listed(id)).reason.includes('9999'))
  expect((await listed(id)).reason).toMatch(/^3 queued; no node has cores: 9999/)
  await first.run('cancel', id)
})

test('a killed srun ends its tasks and frees their cores', async () => {
  const { stdout } = await run(
    `srun sh -c 'echo $$ >"$FLAGS/pid-$SLURM_PROCID"; exec sleep 300' &
    until [ -s "$FLAGS/pid-0" ] && [ -s "$FLAGS/pid-1" ]; do sleep 0.1; done
    srun --immediate true 2>&1; srun --overlap -n1 echo overlapping
    kill -KILL $!
    for pid in $(cat "$FLAGS"/pid-*); do while kill -0 $pid 2>/dev/null; do sleep 0.1; done; done
    srun echo next`,
  )
  expect(stdout).toBe('srun: error: other steps are using the requested nodes\noverlapping\nnext\nnext\n')
})

test('the warning signal reaches the script alone, or its tasks alone', async () => {
  const handler = `trap 'echo warned; exit' USR1; while sleep 0.1; do :; done`
  const [script, tasks] = await Promise.all([
    first.run('run', '--time=304s', '--signal=B:USR1@300', handler),
    run('--time=310s', '--signal=USR1@300', `srun sh -c "${handler}"; echo finished`),
  ])
  expect([script.stdout, tasks.stdout]).toEqual(['warned\n', 'warned\nwarned\nfinished\n'])
})

test('a requeued script finds the files of all its tasks on every node, even if they were killed', async () => {
  const script = `[ "$SLURM_RESTART_COUNT" ] && exec srun sh -c 'echo $(cat rank-*) $(ls lock 2>/dev/null)'
    echo held >lock
    srun sh -c 'trap "echo saved$SLURM_PROCID >rank-$SLURM_PROCID" TERM; touch "$FLAGS/up-$SLURM_PROCID"
      while :; do sleep 0.1; done' &
    until [ -e "$FLAGS/up-0" ] && [ -e "$FLAGS/up-1" ]; do sleep 0.1; done
    rm lock; scontrol requeue $SLURM_JOB_ID; wait`
  expect((await run('--grace=4s', script)).stdout).toBe('saved0 saved1\nsaved0 saved1\n')
})

test('a remote task gets TERM and time to finish if only its own unit is stopped', async () => {
  const task = `[ $SLURM_PROCID = 1 ] || exit 0
    trap 'sleep 1; touch "$FLAGS/finished"; exit' TERM
    read -r group _ <"$ROOST_SANDBOX/../../../../group"; kill -TERM -$group; sleep 300 & wait`
  const { stdout } = await run('--grace=1s', `--env=TASK=${task}`, 'srun sh -c "$TASK" && echo carried on')
  expect([existsSync(join(flags, 'finished')), stdout]).toEqual([true, ''])
})

test('a setting makes jobs resume unless they opt out, and a job that starts over says so', async () => {
  const script =
    'echo $ROOST_ATTEMPT >>runs; [ $ROOST_ATTEMPT = 1 ] || exec cat runs; scontrol requeue $SLURM_JOB_ID; sleep 300'
  writeFileSync(join(first.home, 'resume.yaml'), 'resume: true')
  const runWith = (...options: string[]): Promise<Outcome> =>
    first.run('--config=resume.yaml', 'run', '--tasks=1', ...options, script)
  expect((await runWith()).stdout).toBe('1\n2\n')
  const { stdout, stderr } = await runWith('--no-resume')
  const warning = /starts over after attempt 1, losing (up to )?\d+ s of work; submit it with --resume/
  expect([stdout, stderr]).toEqual(['2\n', expect.stringMatching(warning)])
  for (const command of ['wait', 'logs', 'why']) expect((await first.run(command, '@last')).stderr).toMatch(warning)
  expect((await first.run('show', '@last')).stdout).toMatch(warning)
})

test('a step survives the restart of a daemon, and its tasks save their files when the job is cancelled', async () => {
  const task = `trap 'sleep 6; echo saved >state-$SLURM_PROCID; exit' TERM
    echo before; touch "$FLAGS/started-$SLURM_PROCID"
    until [ -e "$FLAGS/down" ]; do sleep 0.1; done
    echo meanwhile; touch "$FLAGS/waiting-$SLURM_PROCID"; sleep 300 & wait`
  const job = { run: 'srun sh -c "$TASK"; true', nodes: 2, tasks: 2, grace: '2m', env: { TASK: task, FLAGS: flags } }
  writeFileSync(join(first.home, 'job.json'), JSON.stringify(job))
  const id = (await first.run('submit', 'job.json')).stdout.trim()
  await flagged('started')

  const { units } = await first.json('show', id)
  const start = { type: 'start', step: 'abcdefgh', script: 'true' }
  for (const { unitId, node } of units) {
    const host = members.find((member) => member.id === node)!.machine
    await expect(host.ask(`/aem/units/${unitId}/steps`, start)).rejects.toMatchObject({ code: 'DENIED' })
  }
  const { machine, daemon } = members[1]!
  await machine.kill(daemon)
  writeFileSync(join(flags, 'down'), '')
  await flagged('waiting')
  await machine.up()
  await until('the output has arrived', async () => sorted((await first.run('logs', id)).stdout).length === 4)

  await first.run('cancel', id)
  await first.run('wait', id)
  expect(sorted((await first.run('logs', id)).stdout)).toEqual(['before', 'before', 'meanwhile', 'meanwhile'])
  await first.json('get', id, 'state-0', 'state-1')
  for (const rank of [0, 1]) expect(readFileSync(join(first.home, `state-${rank}`), 'utf8')).toBe('saved\n')
})
