import { readlink } from 'node:fs/promises'
import { dirname, join, relative, resolve } from 'node:path'
import { isSafeName, isWithin, resolveWithin } from '../../data/disk/index.ts'
import { UnitDirectory } from '../unit-directory.ts'

/** As in Linux. */
const LINKS_COUNT_MAX = 40

/** Works like `resolveWithin`, but also follows links that name the sandbox by the path at which its unit sees it. */
export async function resolveOutput(sandbox: string, name: string): Promise<string | undefined> {
  const file = await resolveWithin(sandbox, name)
  if (file !== undefined) return file
  const { work, visibleWork } = UnitDirectory.ofSandbox(sandbox)
  if (work !== sandbox || visibleWork === work) return undefined
  let current = name
  for (let count = 0; count < LINKS_COUNT_MAX && isSafeName(current); count++) {
    const followed = await followFirstLink(sandbox, current)
    if (followed === undefined) return resolveWithin(sandbox, current)
    current = relative(isWithin(followed, visibleWork) ? visibleWork : sandbox, followed)
  }
  return undefined
}

/** Returns the absolute path in which a name's first link is replaced by its target, or undefined if it has none. */
async function followFirstLink(sandbox: string, name: string): Promise<string | undefined> {
  const parts = name.split('/')
  for (let count = 1; count <= parts.length; count++) {
    const path = join(sandbox, ...parts.slice(0, count))
    // This fails for anything but a link.
    const target = await readlink(path).catch(() => undefined)
    if (target !== undefined) return resolve(dirname(path), target, ...parts.slice(count))
  }
  return undefined
}
