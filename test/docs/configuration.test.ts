import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { checkLayer } from '../../node/config/check.ts'
import { SETTING_KEYS } from '../../node/config/index.ts'
import { builtInPlugins } from '../../node/main.ts'
import { readPage } from '../../scripts/docs/pages.ts'

const page = readPage('reference/configuration.md')

test('every daemon setting has a row with its flag and environment variable', () => {
  for (const [key, { env, flag }] of Object.entries(SETTING_KEYS)) {
    const row = page.split('\n').find((line) => line.startsWith(`| \`${key}\` `))
    expect(row, key).toBeDefined()
    if (env) expect(row).toContain(`\`${env}\``)
    if (flag) expect(row).toContain(`\`${flag}\``)
  }
})

test.each(Object.entries(builtInPlugins))('the rows for the %s plugin are exactly its settings', async (name, load) => {
  const rows = page.match(new RegExp(`(?<=^\\| \`plugins\\.${name}\\.)[\\w-]+(?=\`)`, 'gm')) ?? []
  expect(rows.toSorted()).toEqual((await load()).settings?.filter((key) => !key.includes('.')).toSorted())
})

test('the example configuration is valid and uses every daemon setting', () => {
  const example = parse(/```yaml\n([^]*?)```/.exec(page)![1]!) as Record<string, unknown>
  expect(Object.keys(example)).toEqual(Object.keys(SETTING_KEYS))
  expect(checkLayer(example)).toHaveProperty('layer')
})
