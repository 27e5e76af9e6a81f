import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { NameRecords } from '../../../lib/common/groups/index.ts'
import { SPACE_NAMES_COUNT_MAX, SPACES_COUNT_MAX } from '../../../plugins/sharing/protocol/index.ts'
import { Machine } from '../../support/machine.ts'

const machine = new Machine()
afterAll(() => machine.end())

const create = (name: string): Promise<unknown> => machine.ask('/shared/spaces', { name })

test('a removed space makes room for another, and its name can always be reused', { timeout: 120_000 }, async () => {
  await machine.up()
  for (let at = 0; at < SPACES_COUNT_MAX; at++) await create(`s${at}`)
  await expect(create('more')).rejects.toMatchObject({ code: 'SPACE_FULL' })
  await machine.json('space', 'rm', 's0')
  await create('more')

  await machine.json('space', 'rm', 'more')
  const records = new NameRecords(join(machine.dataDir, 'plugins/shared/names'))
  const claim = { type: 'claimed', creator: (await machine.ask('/status')).id, attempt: 1 } as const
  for (let at = records.names().length; at < SPACE_NAMES_COUNT_MAX; at++) records.set(`s${at}`, claim)
  expect((await machine.run('doctor')).stdout).toContain('500 of 500 are used')
  await expect(create('other')).rejects.toMatchObject({ code: 'SPACE_FULL' })
  await create('s0')
  await machine.json('object', 'put', 'default-space', 'needs no room')
})
