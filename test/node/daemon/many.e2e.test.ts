import { expect, test } from 'vitest'
import { runMassFailure, type Figure } from '../../support/mass-failure.ts'

test('eight daemons converge after half are killed and restarted, and after the first is lost for good', async () => {
  const figures: Figure[] = []
  await runMassFailure({ daemonCount: 8, seed: 1, say: () => {}, onFigure: (figure) => figures.push(figure) })
  // Only convergence is checked, because its speed depends on machine load. `scripts/forty.ts` measures it.
  expect(figures.filter(({ target }) => target !== undefined)).toHaveLength(6)
})
