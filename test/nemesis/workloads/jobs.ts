import { pick } from '../../../overlay/index.ts'
import { checkAttempts, checkTokens, type Violation } from '../checks.ts'
import { isOk } from '../history.ts'
import type { Member } from '../member.ts'
import { HANG_MS, insist } from '../patience.ts'
import type { Context, Workload } from '../workload.ts'

const ELEMENTS = [1, 2, 3, 4]

interface Submitted {
  readonly member: Member
  readonly id: string
  readonly name: string
  readonly isArray: boolean
  readonly exitCode: number
}

/** Everyone submits jobs and arrays. Each must end once with its exit code, file and output, and never run twice at once. */
export function jobs({ grid, history }: Context): Workload {
  const { admin, members, marks } = grid
  const submitted: Submitted[] = []

  async function submit(job: Omit<Submitted, 'id'>, fields: object): Promise<boolean> {
    const { member, name, isArray } = job
    const description = { name, retry: { 'node-loss': 20 }, ...(isArray && { array: ELEMENTS.join() }), ...fields }
    const submission = await history.record(member, { kind: 'job.submit', key: name }, () =>
      member.call('POST', '/jobs', { job: description }),
    )
    if (isOk(submission)) submitted.push({ ...job, id: submission.result.id })
    return isOk(submission)
  }

  async function* checkJob(
    { member, id, name, isArray, exitCode }: Submitted,
    untilMs: number,
  ): AsyncGenerator<Violation> {
    const read = async (path: string): Promise<string> =>
      String(await insist(() => member.request('GET', path), untilMs - history.nowMs).catch(String))
    let job
    do job = await insist(() => member.call('GET', `/jobs/${id}/wait?timeoutMs=2000`))
    while (!job.endedAtMs && history.nowMs < untilMs)
    const events = String(await insist(() => member.request('GET', `/aem/jobs/${id}/events`), untilMs - history.nowMs))
    history.note({ job, events })
    if (job.state !== (exitCode === 0 ? 'done' : 'failed') || (job.exitCode ?? 0) !== exitCode)
      return yield { kind: 'wrong-end', text: `${name} ${id} is ${job.state} with ${job.exitCode}: ${job.reason}` }
    const endsCount = events.split('\n').filter((line) => line && JSON.parse(line).type === 'ended').length
    if (endsCount !== 1) yield { kind: 'wrong-end', text: `${name} ${id} ended ${endsCount} times` }
    for (const index of isArray ? ELEMENTS : [0])
      for (const part of ['files/out.txt', 'logs?stream=stdout']) {
        const path = `/jobs/${isArray ? `${id}_${index}` : id}/${part}`
        const found = await read(path)
        if (found !== `${name}/${index}\n`) yield { kind: 'lost-result', text: `${name} ${path}: ${found}` }
      }
  }

  return {
    clients: members.map((member, index) => ({
      member,
      pauseMs: 25_000,
      step(turn, rng) {
        const isArray = (turn + index) % 8 === members.length
        const exitCode = isArray ? 0 : pick([0, 0, 0, 3], rng)!
        const run = `${marks.prelude}; mark start
          for i in $(seq ${isArray ? 1 : pick([1, 4, 12], rng)}); do rest 2; mark tick; done
          echo $unit >out.txt; echo $unit; mark end; exit ${exitCode}`
        return submit({ member, name: `job-${member.name}-${turn}`, isArray, exitCode }, { run })
      },
    })),
    async *check() {
      const untilMs = history.nowMs + HANG_MS
      for (const job of submitted) yield* checkJob(job, untilMs)
      const made = marks.read('job-')
      yield* checkAttempts(made)
      yield* checkTokens(history.all('job.submit'), [...new Set(made.map(({ unit }) => unit.split('/')[0]!))])
    },
    async plant() {
      const job = { member: admin, isArray: false, exitCode: 0 }
      await submit({ ...job, name: 'job-silent' }, { run: 'touch out.txt' })
      await submit({ ...job, name: 'job-cancelled' }, { run: 'true', hold: true })
      await admin.call('POST', `/jobs/${submitted.at(-1)!.id}/cancel`, {})
      marks.add(marks.read('job-')[0]!)
    },
  }
}
