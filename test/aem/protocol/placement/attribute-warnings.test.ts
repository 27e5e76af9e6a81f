import { expect, test } from 'vitest'
import { attributeWarnings } from '../../../../aem/protocol/index.ts'
import { evaluate, parseExpression, scopeOf } from '../../../../overlay/index.ts'

/** A grid in which only a machine of another cell has the label `rack`. */
const nodes = {
  list: () => [{ attributes: { Cores: 4 } }],
  find: async ({ where }: { where: string }) => ({
    candidates: [{ rack: 3 }].filter((one) => evaluate(parseExpression(where), { my: scopeOf(one) }) === true),
  }),
}

test.each([
  [{ rank: 'FreeMemroy' }, ['rank: no machine has the attribute FreeMemroy; did you mean FreeMemory?']],
  [{ where: 'Cores > 1 || retired' }, ['where: no machine has the attribute retired']],
  [{ alerts: { big: 'MemoryUsd > 9 || loss > 1' } }, [expect.stringContaining('did you mean MemoryUsed?')]],
  [{ where: 'Rack == 3', rank: 'InputBytes' }, []],
  [{ where: 'member("intel", Features) =?= true || intel =?= true' }, []],
])('checks the attributes of %o', async (description, warnings) => {
  expect(await attributeWarnings(description, nodes)).toEqual(warnings)
})
