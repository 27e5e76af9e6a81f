import { expect, test } from 'vitest'
import { event } from '../../../aem/commands/control/event.ts'
import { events } from '../../../aem/commands/status/events.ts'
import { run } from '../../../aem/commands/launch/run.ts'
import { cancel } from '../../../aem/commands/control/cancel.ts'
import type { Job } from '../../../aem/service/index.ts'
import type { Caller } from '../../../overlay/contract/index.ts'
import { Grid, terminalAt, type MemberNode } from './grid.ts'

test('units receive events from each other and from the owner on another node', async () => {
  const grid = new Grid()
  const nodes = [await grid.add(0), await grid.add(1), await grid.add(2)]
  const terminal = terminalAt(nodes[0]!)
  const running = run(terminal.context, ['exec sleep 600'], { nodes: 2 }).catch(() => undefined)
  const look = async (): Promise<Job> => {
    const id = terminal.context.last.get('job')
    return id === undefined
      ? ({} as Job)
      : ((await (await nodes[0]!.fetch(`http://roost/aem/jobs/${id}`)).json()) as Job)
  }
  await expect
    .poll(async () => (await look()).units?.every(({ state }) => state === 'running'), { timeout: 60_000 })
    .toBe(true)
  const { id, owner, units } = await look()
  const [one, other] = units.map(({ node, unitId }) => {
    const caller: Caller = { via: 'job', job: { id, owner, unit: unitId! } }
    const member = nodes.find((each) => each.id === node)!
    return (path: string, body?: object) => ask(member, caller, path, body)
  })
  const heard = one!('/events?name=step,stop&count=2')
  await event(terminalAt(nodes[2]!).context, id, { name: 'step', data: '42' })
  expect((await other!('/events', { name: 'unheard' })).status).toBe(200)
  expect((await other!('/events', { name: 'stop', data: 'now' })).status).toBe(200)
  const lines = (await (await heard).text())
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(lines).toMatchObject([
    { type: 'sent', name: 'step', data: '42' },
    { type: 'sent', name: 'stop', data: 'now', fromUnit: 1 },
  ])
  const next = await one!(`/events?count=1&from=${lines[0].number + 1}`)
  expect(await next.json()).toMatchObject({ name: 'unheard', data: '' })
  expect((await other!('/events', { name: 'not a name' })).status).toBe(400)
  expect((await ask(nodes[0]!, { via: 'socket' }, '/events?count=1')).status).toBe(403)
  await cancel(terminal.context, [id], {})
  await running
  await events(terminal.context, id, { from: 1 })
  expect(terminal.lines.join('\n')).toMatch(/sent +stop by unit 1: now/)
  await expect(event(terminal.context, id, { name: 'late', data: undefined })).rejects.toMatchObject({
    code: 'CONFLICT',
  })
})

function ask(node: MemberNode, caller: Caller, path: string, body?: object): Promise<Response> {
  const sent = body && { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  return node.surface(new Request(`http://roost/aem${path}`, sent), caller)
}
