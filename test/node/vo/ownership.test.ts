import { expect, test } from 'vitest'
import { joinWithTicket } from '../../../node/vo/index.ts'
import { addressesOf, grid, machine, requestTo } from './grid.ts'

test.each(['member', 'node'] as const)('a machine that joins as a %s keeps its name and owners', async (role) => {
  const { vo, clock, first } = await grid()
  const at = await machine(clock)
  const node = at.nodeKey.id
  vo.roster.append({ type: 'admit', node, nodeName: 'forged' }, first.user, clock.wallMs)
  const { ticket } = await vo.issueTicket({ addresses: addressesOf(first), role })
  await joinWithTicket({ ...at, nodeName: 'lab-1' }, { ticket, userName: 'Bea', request: requestTo(vo, at) })
  const { name, owners } = vo.roster.view.nodes.get(node)!
  expect([name, [...owners]]).toEqual(['lab-1', [role === 'member' ? at.user.id : undefined]])
})
