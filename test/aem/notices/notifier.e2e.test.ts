import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { event } from '../../../aem/commands/control/event.ts'
import { submit } from '../../../aem/commands/launch/submit.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import { messageFor } from '../../../aem/notices/mail.ts'
import { serveFile } from '../../support/web-server.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, statusOf, OUTSIDER, terminalAt, type Terminal } from '../service/grid.ts'

async function submitted(terminal: Terminal, description: object): Promise<string> {
  const file = join(temporaryDirectory(), 'job.yaml')
  writeFileSync(file, JSON.stringify(description))
  await submit(terminal.context, file)
  return terminal.lines.at(-1)!
}

test('notifies by webhook and mail, retries failures, and does not resend after a restart', async () => {
  const directory = temporaryDirectory()
  const mails = join(directory, 'mails')
  const notifications: any[] = []
  const hook = await serveFile((request, response) => {
    void json(request).then((notification) => {
      notifications.push(notification)
      response.writeHead(notifications.length === 1 ? 503 : 204).end()
    })
  })
  const grid = new Grid()
  grid.settings = { mail: `cat >>${mails}` }
  const node = await grid.add(0, directory)
  const terminal = terminalAt(node)
  const notify = { web: hook.url, mail: 'ada@example.org', on: ['half', 'end'] }
  const gate = join(directory, 'gate')
  const run = `until [ -e ${gate} ]; do sleep 0.05; done; exit 3`
  const id = await submitted(terminal, { run, name: 'render', notify })
  await event(terminal.context, id, { name: 'half', data: 'true' })
  writeFileSync(gate, '')
  expect(await statusOf(wait(terminal.context, [id]))).toBe(3)
  const half = { event: 'half', job: id, name: 'render', data: 'true' }
  const end = { event: 'end', job: id, state: 'failed', exitCode: 3 }
  await expect.poll(() => notifications, { timeout: 30_000 }).toMatchObject([half, half, end])
  expect(notifications[0].id).toBe(notifications[1].id)
  const subjects = (): readonly string[] => readFileSync(mails, 'utf8').match(/^Subject: .*$/gm) ?? []
  await expect.poll(subjects, { timeout: 30_000 }).toEqual(['Subject: render: half', 'Subject: render: failed'])

  await grid.remove(node)
  const again = terminalAt(await grid.add(0, directory))
  const next = await submitted(again, { run: 'true', notify })
  await expect.poll(() => notifications.at(-1), { timeout: 30_000 }).toMatchObject({ job: next, state: 'done' })
  expect(notifications).toHaveLength(4)
})

test("blocks another member's webhook to this machine, and warns if mail is not configured", async () => {
  const hook = await serveFile((_request, response) => void response.end())
  const grid = new Grid()
  const node = await grid.add(0)
  const terminal = terminalAt(node, OUTSIDER)
  const id = await submitted(terminal, { run: 'true', notify: { web: hook.url, mail: 'ada' } })
  expect(terminal.progress).toContainEqual(expect.stringContaining('this node is not set up to send mail'))
  expect(await statusOf(wait(terminal.context, [id]))).toBe(0)
  const own = await submitted(terminalAt(node), { run: 'true', notify: { web: hook.url } })
  expect(own).not.toBe(id)
  await expect.poll(() => hook.asked.length, { timeout: 30_000 }).toBe(1)
})

test('encodes a non-ASCII job name in the mail subject', () => {
  const job = '0123456789abcdefghjkmnpqrs'
  const notification = { id: `${job}/9/end`, job, name: 'Größe der Wolken über Lyon', event: 'end', number: 9, atMs: 0 }
  const [head, body] = messageFor('ada@example.org', { ...notification, state: 'done', exitCode: 0 }).split('\n\n')
  const subject = /^Subject: (.*(\n .*)*)/m.exec(head!)![1]!
  const words = subject.split('\n ').map((word) => /^=\?utf-8\?B\?(.*)\?=$/.exec(word)![1]!)
  expect(words.map((word) => Buffer.from(word, 'base64').toString()).join('')).toBe(`${notification.name}: done`)
  expect(body).toContain('State: done, exit status 0\n')
})
