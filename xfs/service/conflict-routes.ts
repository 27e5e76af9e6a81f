import { z } from '@hono/zod-openapi'
import { createRouter, jsonBody, route } from '../../lib/http/routes/index.ts'
import type { PluginCheck } from '../../overlay/contract/index.ts'
import { CONFLICT_CHOICES, CONFLICT_ID_CHARS_MAX, CONFLICT_KINDS } from '../protocol/index.ts'
import type { Conflict, ConflictChoice, ConflictKind, ConflictWatch, ReplyOf } from '../protocol/index.ts'
import type { Files } from './files.ts'
import type { Members } from './members.ts'
import { AS_MEMBER, json } from './openapi.ts'
import { volumeParamsSchema } from './schemas.ts'

const NAMED_COUNT_MAX = 5

const DESCRIPTIONS: Readonly<Record<ConflictKind, (machine: string) => string>> = {
  changed: (machine) => `${machine} and the grid both changed it`,
  displaced: (machine) => `${machine} gave its name to another entry while the grid changed it`,
  removed: (machine) => `${machine} removed it, but it stays because the grid changed it`,
  restored: (machine) => `the grid moved or removed it, but it is back because ${machine} changed it`,
  closed: (machine) => `${machine} changed it, but its user may no longer do so`,
  unmoved: (machine) => `${machine} renamed it, but its user may no longer do so`,
  permissions: (machine) => `${machine} and the grid both changed its permissions, and the narrower ones apply`,
}

const count = z.int().min(0)
const id = z.string().max(CONFLICT_ID_CHARS_MAX)
const choice = z.enum(CONFLICT_CHOICES)

const versionSchema = z.object({
  path: z.string(),
  type: z.enum(['file', 'directory', 'link']),
  sizeBytes: count,
  modifiedMs: count,
  author: z.string().describe("A member's id"),
})
const conflictSchema = z.object({
  id: id.describe('Changes whenever one of the versions does'),
  kind: z.enum(CONFLICT_KINDS),
  description: z.string().describe('What happened to the path'),
  path: z.string(),
  members: z.array(z.string()).describe('The ids of the members whose changes are involved'),
  machine: z.string().describe('The machine whose changes were merged'),
  atMs: count,
  current: versionSchema.optional().describe('The version at `path`, if there is one'),
  other: versionSchema.optional().describe('The conflict copy, if there is one'),
  choices: z.array(choice).describe('What can be kept. Without a copy, `other` stands for the removal.'),
})
export type ListedConflict = z.infer<typeof conflictSchema>

const listSchema = z.object({ conflicts: z.array(conflictSchema) })
export type ConflictList = z.infer<typeof listSchema>

export const routes = {
  list: route('GET /volumes/{volume}/conflicts', {
    summary: "List the conflicts that involve the member's changes, or all of them for the volume's owner",
    ...AS_MEMBER,
    request: { params: volumeParamsSchema },
    responses: json(listSchema, 'The conflicts, oldest first'),
  }),
  resolve: route('POST /volumes/{volume}/conflicts/{id}', {
    summary: 'Resolve a conflict, and move the version that is not kept to the trash',
    ...AS_MEMBER,
    request: { params: volumeParamsSchema.extend({ id }), body: jsonBody(z.object({ keep: choice })) },
    responses: json(
      z.object({ id, keep: choice }),
      'Resolved. Fails with `ESTALE` if a version has changed since it was listed',
    ),
  }),
}

/** Creates the routes behind `roost fs conflicts`, relative to `/xfs`. */
export function conflictRoutes({ files, members }: { readonly files: Files; readonly members: Members }) {
  return createRouter()
    .openapi(routes.list, async (context) => {
      const { volume } = context.req.valid('param')
      const session = files.session(volume, members.memberOf(volume, context))
      const conflicts: ListedConflict[] = []
      for (let from: string | undefined = ''; from !== undefined;) {
        const page: ReplyOf<'conflicts'> = await session.query('conflicts', { type: 'conflicts', from })
        conflicts.push(...page.conflicts.map(describe))
        from = page.next
      }
      return context.json({ conflicts }, 200)
    })
    .openapi(routes.resolve, async (context) => {
      const { volume, ...conflict } = context.req.valid('param')
      const request = { ...conflict, keep: context.req.valid('json').keep }
      const session = files.session(volume, members.memberOf(volume, context))
      await session.execute('done', { type: 'resolve-conflict', ...request })
      return context.json(request, 200)
    })
}

function describe(conflict: Conflict): ListedConflict {
  const { kind, machine, other, members } = conflict
  const choices: ConflictChoice[] = ['current']
  if (other || kind === 'removed' || kind === 'restored') choices.push('other')
  if (other) choices.push('both')
  return { ...conflict, members: [...members], description: DESCRIPTIONS[kind](machine), choices }
}

/** Summarizes the user's conflicts for `roost status`, without naming files. */
export function conflictWarnings(watch: ConflictWatch): string[] {
  return watch
    .notices()
    .map((one) => `volume ${one.volume} ${countText(one.count)}; see \`roost fs conflicts ${one.volume}\``)
}

export async function checkConflicts(watch: ConflictWatch): Promise<PluginCheck[]> {
  await watch.refresh()
  return watch.notices().map((notice) => {
    const paths = notice.conflicts.slice(0, NAMED_COUNT_MAX).map(({ path, copyPath }) => copyPath ?? path)
    const names = paths.length > 0 ? `: ${paths.join(', ')}${notice.count > paths.length ? ' and more' : ''}` : ''
    return {
      name: `volume ${notice.volume}`,
      state: 'warning',
      detail: countText(notice.count) + names,
      hint: `\`roost fs conflicts ${notice.volume}\` lists them, and resolves them`,
    }
  })
}

function countText(conflictsCount: number): string {
  return conflictsCount === 1 ? 'has a conflict' : `has ${conflictsCount} conflicts`
}
