import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { JOB_RETENTION } from '../../../aem/store/index.ts'
import { connect } from '../../../client.ts'
import { longTest } from '../../support/long-test.ts'
import { Machine, until } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import { untilCaughtUp } from '../../support/procedures.ts'

/** Tests the failover of jobs that are replicated on three real daemons when their submit node dies. */

let machines: Machine[]
let members: Member[]

beforeEach(async () => {
  machines = []
  members = await gridOf(4, machines, stablePort)
  for (const name of ['n2', 'n4'] as const) {
    const { machine } = members[name === 'n2' ? 1 : 3]!
    expect((await machine.run('node', 'label', `worker=${name}`)).status).toBe(0)
  }
  // A descriptor that is still spreading would make a killed node look alive again.
  for (const machine of machines)
    await until('both labels have spread', async () => {
      const { nodes } = await machine.ask('/nodes')
      return nodes.filter((node: any) => node.attributes.worker === node.name).length === 2
    })
})
afterEach(async () => {
  for (const machine of machines) await machine.end()
})

const kill = ({ machine, daemon }: Member): Promise<void> => machine.kill(daemon, 'SIGKILL')

/** Needs its input file. While n2 is paused and n4 is down, it waits, and only n2 can keep that file for it. */
const COUNTING = 'run: test $(wc -w < words) = 3\nwhere: worker == "n4" || worker == "n2"\nstage: { in: [words] }\n'

/** Submits a job file on the first machine. */
async function submit(text: string, files: Readonly<Record<string, string>> = {}): Promise<string> {
  const { machine } = members[0]!
  for (const [name, content] of Object.entries(files)) writeFileSync(join(machine.home, name), content)
  return (await machine.json('submit', fileOf(text))).id
}

test('a job completes and can be watched from every node after its submit node is killed', async () => {
  const [first, , , watching] = members as [Member, Member, Member, Member]
  const id = await submit('run: sleep 6; exit 3\nwhere: worker == "n2"\n')
  const watched = Promise.all(members.slice(1).map(({ machine }) => machine.run('wait', id)))
  await until('it runs', async () => (await stateOf(watching, id)) === 'running')
  await first.machine.untilReplicated(id)
  await kill(first)
  expect(await watched).toMatchObject([{ status: 3 }, { status: 3 }, { status: 3 }])
  const job = await watching.machine.json('show', id)
  expect(job).toMatchObject({ state: 'failed', exitCode: 3, units: [{ attempt: 1, state: 'exited' }] })
})

test('the new controller starts a queued job with its input files, and the submit node accepts jobs again after a restart', async () => {
  const [first, second, , fourth] = members as [Member, Member, Member, Member]
  await kill(fourth)
  await until('it is gone', async () => (await first.machine.ask('/status')).nodes.alive === 3)
  await second.machine.json('node', 'pause')
  const id = await submit(COUNTING, { words: 'one two three' })
  await first.machine.untilReplicated(id)
  await until('n2 keeps its file', async () => (await first.machine.ask(`/aem/jobs/${id}`)).keepers.length === 2)
  await kill(first)
  await expect
    .poll(async () => (await second.machine.run('show', id)).stdout, { timeout: 60_000 })
    .toMatch(/^controller +\w+ \(n[23]\)\nsubmitted .* on n1$/m)
  fourth.daemon = await fourth.machine.up()
  await until('it is done', async () => (await stateOf(second, id)) === 'done', 60_000)
  first.daemon = await first.machine.up()
  await until('the submit node knows the result', async () => (await stateOf(first, id)) === 'done')
  expect((await first.machine.run('run', '--', 'true')).status).toBe(0)
})

test('jobs survive a power failure once a majority is back', async () => {
  const id = await submit('run: exit 4\nwhere: worker == "nobody"\n')
  await members[0]!.machine.untilReplicated(id)
  for (const member of members) await kill(member)
  const [, ...others] = members as [Member, Member, Member, Member]
  for (const member of others) member.daemon = await member.machine.up()
  await until('it is there', async () => (await stateOf(others[0]!, id)) === 'queued', 60_000)
})

test('a node replicates its existing jobs when copies is increased', async () => {
  const [first, , , watching] = members as [Member, Member, Member, Member]
  first.machine.configure('plugins:\n  aem: { copies: 1 }\n')
  await first.machine.kill(first.daemon, 'SIGTERM')
  first.daemon = await first.machine.up()
  const id = await submit('run: exit 4\nwhere: worker == "nobody"\n')
  first.machine.configure('plugins:\n  aem: { copies: 3 }\n')
  await first.machine.kill(first.daemon, 'SIGTERM')
  first.daemon = await first.machine.up()
  await first.machine.untilReplicated(id)
  await kill(first)
  await until('others have it', async () => (await stateOf(watching, id)) === 'queued')
})

test('a job and its files are replicated once the grid grows to three nodes, and survive the submit node', async () => {
  const [first, second, third, fourth] = members as [Member, Member, Member, Member]
  for (const member of [third, fourth]) await kill(member)
  await until('two are left', async () => (await first.machine.ask('/status')).nodes.alive === 2)
  const file = join(first.machine.home, 'job.yaml')
  writeFileSync(join(first.machine.home, 'words'), 'one two three')
  writeFileSync(file, COUNTING)
  await second.machine.json('node', 'pause')
  const submitted = await first.machine.run('--json', 'submit', file)
  expect(submitted.status).toBe(0)
  expect(JSON.parse(submitted.stderr).warnings).toEqual([
    expect.stringMatching(/^the job log is stored (on 2 machines|only on this machine)/),
  ])
  const { id } = JSON.parse(submitted.stdout)
  await until('both have it', async () => (await first.machine.ask(`/aem/jobs/${id}`)).copies === 2)
  third.daemon = await third.machine.up()
  await second.machine.untilReplicated(id)
  await until('n2 keeps its file', async () => (await first.machine.ask(`/aem/jobs/${id}`)).keepers.length === 2)
  // The leader counts the new replica one round trip before that replica learns of its vote.
  await untilCaughtUp(third.machine, [first.machine])
  await kill(first)
  fourth.daemon = await fourth.machine.up()
  await until('it is done', async () => (await stateOf(second, id)) === 'done', 60_000)
})

// Archiving starts only after a thousand later jobs.
longTest('an archived job can still be read and waited for, even without its submit node', async () => {
  const [first, second, , fourth] = members as [Member, Member, Member, Member]
  const array = await submit('run: echo element $ROOST_ARRAY_INDEX\narray: 3-4\nwhere: worker == "n2"\n')
  const keyed = (script: string) =>
    first.machine.run('submit', '--key', 'k', fileOf(`run: ${script}\nwhere: worker == "n2"\n`))
  const id = (await keyed('echo said; exit 3')).stdout.trim()
  expect((await first.machine.run('wait', array, id)).status).toBe(3)
  const client = await connect({ dataDir: first.machine.dataDir, userDir: first.machine.userDir })
  let leftCount = JOB_RETENTION.countMax
  const submitter = async (): Promise<void> => {
    while (leftCount-- > 0) await client.submit({ run: 'true', where: 'false', 'queue-timeout': '1s' })
  }
  await Promise.all(Array.from({ length: 16 }, submitter))
  const isListed = async (): Promise<boolean> =>
    (await first.machine.ask(`/aem/jobs?all=true&prefix=${id}`)).jobs.length > 0
  await until('it is not listed any more', async () => !(await isListed()), 60_000)
  expect(await first.machine.run('logs', id.slice(0, 8))).toMatchObject({ status: 0, stdout: 'said\n' })
  expect(await keyed('echo said; exit 3')).toMatchObject({ status: 0, stdout: `${id}\n` })
  expect((await keyed('echo other')).stderr).toContain('CONFLICT')
  expect((await first.machine.run('cancel', id)).status).toBe(0)
  expect((await first.machine.ask('/aem/jobs?state=failed')).isWhole).toBe(false)

  await kill(first)
  const asOwner = ({ machine }: Member, ...words: string[]) => first.machine.run('--data', machine.dataDir, ...words)
  for (const member of members.slice(1))
    expect(await asOwner(member, 'logs', `${array.slice(0, 8)}_4`)).toMatchObject({ status: 0, stdout: 'element 4\n' })
  expect(await asOwner(fourth, 'why', id)).toMatchObject({ status: 0, stdout: expect.stringContaining('ended') })
  expect((await fourth.machine.run('logs', id)).status).toBe(4)
  expect((await fourth.machine.run('wait', id)).status).toBe(3)
  expect((await fourth.machine.run('show', `${array}_5`)).stderr).toContain('does not control job')
  const next = await connect({ dataDir: second.machine.dataDir, userDir: second.machine.userDir })
  const after = await next.submit({ run: 'true', after: [{ job: id, on: 'failed' }] })
  expect((await second.machine.run('wait', after.id)).status).toBe(0)
})

function fileOf(text: string): string {
  const file = join(members[0]!.machine.home, 'job.yaml')
  writeFileSync(file, text)
  return file
}

/** Returns a job's state, or undefined while no controller answers. */
async function stateOf({ machine }: Member, id: string): Promise<string | undefined> {
  return (await machine.ask(`/aem/jobs/${id}`).catch(() => undefined))?.state
}
