// Unpacks the image `offered/NAME` in the current directory without root, and prints the path of its tree.
import { resolve } from 'node:path'
import { orderOf } from '../../../bench/support/order.ts'

// The checkout may be readable only by root, so load the modules first. They read the user id as they load.
const NOBODY_ID = 65_534
const isRoot = process.getuid?.() === 0
if (isRoot) process.getuid = () => NOBODY_ID
const { Images } = await import('../../../aem/execution/images/index.ts')
const { findIsolation } = await import('../../../aem/execution/isolation/index.ts')
if (isRoot) {
  process.setgroups?.([])
  process.setgid?.(NOBODY_ID)
  process.setuid?.(NOBODY_ID)
}

const [kind, container] = process.argv.slice(2) as ['bubblewrap' | 'unshare', string]
const { isolator } = await findIsolation('.', kind)
const images = await Images.open({ root: resolve('user-images'), offered: resolve('offered'), isolator: isolator! })
const { root } = await images.of(orderOf(1, 'true', { container }), { sandbox: '.', seen: () => new Set() })
process.stdout.write(root)
