// Unpacks the image `offered/NAME` in the current directory without root, and prints the path of its tree.
import { resolve } from 'node:path'
import { Images } from '../../../aem/execution/images/index.ts'
import { findIsolation, type Isolator } from '../../../aem/execution/isolation/index.ts'
import { orderOf } from '../../../bench/support/order.ts'

const [kind, container] = process.argv.slice(2) as [Isolator['name'], string]
const { isolator } = await findIsolation('.', kind)
const images = await Images.open({ root: resolve('user-images'), offered: resolve('offered'), isolator: isolator! })
const { root } = await images.of(orderOf(1, 'true', { container }), { sandbox: '.', seen: () => new Set() })
process.stdout.write(root)
