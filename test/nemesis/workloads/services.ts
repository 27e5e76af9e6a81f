import { get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { checkConcurrency, checkObservations, type Observation } from '../checks.ts'
import { isOk } from '../history.ts'
import { PORTS, type Member } from '../member.ts'
import { insist } from '../patience.ts'
import type { Client, Context, Workload } from '../workload.ts'

const PAGE = 'hello'

/** Members reach a web service of two copies by its name. With one seed in three, only one copy may run at a time. */
export async function services({ seed, grid, history }: Context): Promise<Workload> {
  const { admin, members, marks } = grid
  const standby = seed % 3 === 0
  const run = `${marks.prelude}; unit=web/$ROOST_UNIT; printf ${PAGE} >index.html
    while mark tick; do sleep 2; done &
    exec /usr/bin/python3 -m http.server --bind 127.0.0.1 $PORT 2>/dev/null`
  await admin.call('POST', '/jobs', { job: { run, nodes: 2, allow: ['everyone'], service: { name: 'web', standby } } })
  await insist(() => admin.call('GET', '/applications/web'))

  function visitor(member: Member): Client {
    let hasTunnel = false
    async function openTunnel(): Promise<void> {
      const [headers, body] = [{ 'content-type': 'application/json' }, JSON.stringify({ port: PORTS.tunnel })]
      const events = await member.fetch('/v1/applications/web/tunnel', { method: 'POST', headers, body })
      hasTunnel = true
      // A tunnel ends with its daemon, and the next visit opens another.
      const onEnd = (): void => void (hasTunnel = false)
      void events.text().then(onEnd, onEnd)
    }
    async function visit(): Promise<Observation> {
      if (!hasTunnel) await openTunnel()
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        get(member.connectionTo(PORTS.tunnel), resolve).on('error', reject)
      })
      return { found: await text(response), allowed: [PAGE] }
    }
    const step = async (): Promise<boolean> =>
      isOk(await history.record(member, { kind: 'service.get', key: 'web' }, visit))
    return { member, pauseMs: 3_000, needsOthers: standby, step }
  }

  return {
    clients: members.slice(-2).map(visitor),
    *check() {
      yield* checkObservations('wrong-page', history.all('service.get'))
      if (standby) yield* checkConcurrency(marks.read('web/'), 1)
    },
  }
}
