import { symlinkSync } from 'node:fs'
import { expect, test } from 'vitest'
import { SharedFileSystems } from '../../../../aem/execution/folders/shared-file-systems.ts'
import { folderWith } from '../../data/folders/fixture.ts'

test('offers its directories to all users or to one', () => {
  expect(new SharedFileSystems(undefined).attributes(undefined)).toEqual({})
  expect(new SharedFileSystems('/a/').attributes(undefined)).toEqual({ SharedFileSystems: ['default:/a'] })
  expect(new SharedFileSystems({ lab: ['/a', '/b'] }).attributes('u')).toEqual({
    SharedFileSystems: ['u@lab:/a', 'u@lab:/b'],
  })
})

test.each([true, 'home', { 'a b': '/a' }, { lab: [1] }])('refuses the setting %j', (setting) => {
  expect(() => new SharedFileSystems(setting)).toThrow('plugins.aem.shared must')
})

test('finds directories through a linked mount point, and none outside it', async () => {
  const root = folderWith({ 'disk/project/': '', 'disk2/': '' })
  symlinkSync('disk', `${root}/mount`)
  symlinkSync('../disk2', `${root}/disk/out`)
  const [shared, name] = [new SharedFileSystems({ lab: `${root}/mount` }), `lab:${root}/mount`]
  expect(await shared.find(`${root}/disk/project`)).toEqual({ name, directory: `${root}/mount/project` })
  expect(await shared.find(`${root}/disk2`)).toBeUndefined()
  await expect(shared.require(name, `${root}/mount/out`)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
})
