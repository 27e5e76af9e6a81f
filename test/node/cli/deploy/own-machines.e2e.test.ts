// A member who may not invite deploys through a stand-in for ssh, which runs the commands in another home.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { ROOT } from '../../../../scripts/docs/pages.ts'
import { Machine } from '../../../support/machine.ts'
import { gridOf } from '../../../support/machines.ts'

test('a member deploys machines of their own, but none for others', { timeout: 180_000 }, async () => {
  const host = new Machine({ ROOST_NAME: 'desk' })
  const machines = [host]
  onTestFinished(async () => {
    await host.run('down')
    await Promise.all(machines.map((machine) => machine.end()))
  })
  const { machine: member } = (await gridOf(2, machines))[1]!
  const writeScript = (folder: string, name: string, text: string): void => {
    mkdirSync(join(member.home, folder))
    writeFileSync(join(member.home, folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 })
  }
  const variables = Object.entries(host.env).map(([name, value = '']) => `'${name}=${value}'`)
  writeScript('bin', 'ssh', `for command; do :; done; exec env -i ${variables.join(' ')} sh -c "$command"`)
  // The host gets no service.
  writeScript(
    'package',
    'roost',
    `case " $* " in *" service "*|*" uninstall "*) exit 1 ;; esac; exec ${ROOT}/roost "$@"`,
  )
  const tarball = `roost-1-linux-${process.arch === 'arm64' ? 'arm64' : 'amd64'}.tar.gz`
  execFileSync('tar', ['-czf', tarball, 'package'], { cwd: member.home })
  member.env['PATH'] = `${member.home}/bin:${member.env['PATH']}`
  const deploy = ['deploy', 'desk', '--package', tarball]

  for (const role of ['node', 'member'])
    expect((await member.run(...deploy, '--role', role)).stderr).toContain('roost vo inviters add')
  expect((await member.run(...deploy)).stderr).toContain('--role self')
  deploy.push('--role', 'self')
  const deployed = await member.run(...deploy)
  expect(deployed.status, deployed.stderr).toBe(0)
  const { id } = (await member.ask('/vo/sessions')).member
  expect((await host.ask('/vo/sessions')).member.id).toBe(id)
  expect((await member.ask('/vo/members')).members).toHaveLength(2)
  const { credentials } = await member.ask('/vo/sessions')
  expect((await member.json(...deploy, '--cores', '1')).hosts).toMatchObject([{ name: 'desk' }])
  expect((await member.ask('/vo/sessions')).credentials).toHaveLength(credentials.length)
})
