import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { tourCommands } from './command-tour.ts'
import { createGrid, removeGrid, startGrid } from './grid.ts'
import { listMetrics, listRoutes } from './http-surface.ts'
import { removedEntries } from './recording.ts'
import { buildRelease, CURRENT } from './release.ts'
import { tourLifecycle } from './lifecycle-tour.ts'

describe('a grid of current daemons', () => {
  const grid = createGrid()
  beforeAll(() => startGrid(grid, CURRENT))
  afterAll(() => removeGrid(grid))

  test('describes every released route, parameter and field', async () => {
    expect(removedEntries('routes', await listRoutes(grid[0]))).toEqual([])
  })

  test('prints every released --json field and exposes every released metric', async () => {
    expect(removedEntries('json-output', await tourCommands(grid))).toEqual([])
    expect(removedEntries('metrics', await listMetrics(grid[0]))).toEqual([])
  })
})

test('the released CLI works against current daemons', async () => {
  const grid = createGrid()
  onTestFinished(() => removeGrid(grid))
  await startGrid(grid, CURRENT)
  grid[0].install(buildRelease().entry)
  expect(removedEntries('json-output', await tourCommands(grid))).toEqual([])
})

test('the commands that start and stop daemons print every released --json field', async () => {
  expect(removedEntries('lifecycle', await tourLifecycle(CURRENT))).toEqual([])
})
