import { expect, test } from 'vitest'
import { combine, statOf, type Stats } from '../../../plugins/monitor/history/model/frame.ts'
import { SAMPLES_COUNT_MAX, samplesSchema } from '../../../plugins/monitor/prometheus/schemas.ts'
import { CATALOG } from '../../../plugins/monitor/sql/published/index.ts'
import { RowStore } from '../../../plugins/monitor/sql/published/row-store.ts'
import { SqlGrid } from './sql/sql-grid.ts'

test('frames with distinct metric names are combined in linear time', () => {
  let readsCount = 0
  const frames = Array.from({ length: 200 }, (_, at) => ({
    atMs: 0,
    get stats(): Stats {
      readsCount++
      return { [`m${at}`]: statOf(at) }
    },
  }))
  expect(combine(frames)[0]?.stats['m7']).toEqual(statOf(7))
  expect(readsCount).toBeLessThan(10 * frames.length)
})

test('a list over its limit is rejected without validating the excess', () => {
  const samples = [...Array(SAMPLES_COUNT_MAX + 1).fill({ name: 'load', value: 1 }), 'invalid']
  expect(samplesSchema.safeParse({ samples }).error?.issues).toMatchObject([{ code: 'too_big' }])
})

test('a large publication is read in small batches', () => {
  const store = new RowStore(':memory:', () => 0)
  const rows = Array.from({ length: 200 }, (_, n) => ({ n, text: 'x'.repeat(1_000) }))
  store.publish('runs', { rows, keepMs: 1_000, replace: false }, { member: 'a' })
  const batches = [...store.batches('runs', 'a')]
  expect(batches).toHaveLength(4)
  expect(batches.flatMap((batch) => batch.rows)).toEqual(rows)
  expect(store.remove('runs', undefined).removedCount).toBe(200)
})

test('a node cannot make the catalog of published tables grow without limit', async () => {
  const rows = Array.from({ length: 50_001 }, (_, at) => ({ table_name: `t${at}`, column_name: 'a' }))
  const grid = new SqlGrid([[{ ...CATALOG, rows: () => rows }]])
  await expect(grid.query('SELECT a FROM t0')).rejects.toThrow('columns in all')
})
