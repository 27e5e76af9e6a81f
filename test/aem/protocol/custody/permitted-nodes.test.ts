import { describe, expect, it } from 'vitest'
import { permittedNodes, readDescription } from '../../../../aem/protocol/index.ts'

const NODES = [
  { id: 'gateway', attributes: { Name: 'gateway', Cores: 2 } },
  { id: 'laptop', attributes: { Name: 'laptop', Cores: 2 } },
  { id: 'server', attributes: { Name: 'server', Cores: 64 } },
  { id: 'desktop', attributes: { Name: 'desktop', Cores: 8, Dynamic: ['HasCohort'] } },
  { id: 'storage', attributes: { Name: 'storage', Cores: 64, JobCores: 0 } },
]

async function othersFor(fields, denied = [], owner = 'ada') {
  const job = { owner, controller: 'gateway', description: readDescription({ run: 'true', ...fields }) }
  const permitted = await permittedNodes(job, NODES, {
    runtime: { wallMs: 0 },
    nodes: {},
    ownersOf: (node) => [node === 'laptop' ? 'ada' : 'bob'],
    heirOf: (member) => (member === 'eve' ? 'ada' : undefined),
    lastingPolicy: { denial: () => undefined, denialOn: async (_, { id }) => (denied.includes(id) ? 'no' : undefined) },
  })
  const ids = permitted.map(({ id }) => id)
  expect(ids.slice(0, 2)).toEqual(['gateway', 'laptop'])
  return ids.slice(2)
}

describe("the nodes that may read a job, besides its owner's and its submit node", () => {
  it.each([
    [{}, ['server', 'desktop']],
    [{ where: 'Name == "laptop"' }, []],
    [{ where: 'Name == "server"' }, ['server']],
    [{ cores: 16 }, ['server']],
    [{ gpus: 1 }, []],
    [{ where: 'FreeCores > 1' }, ['server', 'desktop']],
    [{ where: 'FreeCores > 1 && Name == "server"' }, ['server']],
    [{ where: '(FreeCores > 1 && Name == "laptop") || Name == "server"' }, ['server']],
    [{ where: 'HasCohort' }, []],
  ])('are those on which %j could run', async (fields, expected) => {
    expect(await othersFor(fields)).toEqual(expected)
  })

  it("are the same for a job that was handed over, whose heir's machines count as its owner's", async () => {
    expect(await othersFor({ where: 'Name == "server"' }, [], 'eve')).toEqual(['server'])
  })

  it('leave out a node whose policy refuses the job', async () => {
    expect(await othersFor({}, ['server', 'laptop'])).toEqual(['desktop'])
  })
})
