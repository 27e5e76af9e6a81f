import { existsSync, readFileSync } from 'node:fs'
import { isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { covers, parseAddressRange } from '../../../lib/http/index.ts'
import type { UnitOrder } from '../../protocol/index.ts'
import { interfaceOf } from '../rendezvous.ts'
import type { Variables } from './shell-text.ts'

/** The programs that mpirun starts with srun, one on each node. They use none of the cores of a step. */
export const MPI_DAEMONS = /(^|\/)(orted|prted|hydra_pmi_proxy|hydra_bstrap_proxy|pmi_proxy)$/

const SITE_FILE = '/etc/openmpi/openmpi-mca-params.conf'

/** Returns the MPI settings for a job on these nodes. A job can override them. */
export function mpiDefaults(nodeNames: readonly string[]): Variables {
  const isOneMachine = nodeNames.length > 1 && nodeNames.every((name) => name.startsWith('127.'))
  return {
    // roost does not assign particular cores, so every job would bind its ranks to the same ones.
    OMPI_MCA_hwloc_base_binding_policy: 'none',
    PRTE_MCA_hwloc_default_binding_policy: 'none',
    // srun gives each node the environment with its own paths. MPICH would overwrite it with the first node's.
    ...(nodeNames.length > 1 && { HYDRA_ENV: 'none' }),
    // A job's user is chosen by the node, which may run as root.
    OMPI_ALLOW_RUN_AS_ROOT: 1,
    OMPI_ALLOW_RUN_AS_ROOT_CONFIRM: 1,
    // Open MPI names its shared memory after the host, so two nodes on one machine would use the same files.
    ...(isOneMachine && { OMPI_MCA_btl: 'self,tcp', OMPI_MCA_osc: '^sm' }),
    ...(isOneMachine && { OMPI_MCA_btl_tcp_if_include: '127.0.0.0/8', OMPI_MCA_oob_tcp_if_include: '127.0.0.0/8' }),
  }
}

/**
 * Keeps Open MPI to the network of the job's addresses. By itself, it uses every interface, and hangs on those that lead
 * nowhere, such as `docker0`. It refuses to include and exclude interfaces at once, so any choice in the job wins. roost's
 * mpirun (scripts/tasks/mpi.sh) looks for the choices that only show when it is called.
 */
export function mpiNetwork(
  nodeNames: readonly string[],
  { index, run, env }: Pick<UnitOrder, 'index' | 'run' | 'env'>,
): Variables {
  const device = interfaceOf(nodeNames[index])
  if (nodeNames.length < 2 || device === undefined || nodeNames.every((name) => name.startsWith('127.'))) return {}
  const others = Object.entries(networkInterfaces()).flatMap(([name, list = []]) =>
    name.split(':')[0] === device ? [] : list.map(({ address }) => address),
  )
  // Open MPI takes subnets only for IPv4.
  const network = nodeNames.every(isIPv4) ? subnetsOf(nodeNames, others) : device
  const site = existsSync(SITE_FILE) ? readFileSync(SITE_FILE, 'utf8').replaceAll(/#.*/g, '') : ''
  const choices = [run, Object.keys(env), site].flat().join(' ')
  const unchosen = ['btl', 'oob'].filter((part) => !choices.includes(`${part}_tcp_if_`))
  return {
    ROOST_MPI_NETWORK: network,
    ...Object.fromEntries(unchosen.map((part) => [`OMPI_MCA_${part}_tcp_if_include`, network])),
  }
}

/**
 * Returns the smallest subnet with all addresses, or else each address if that subnet would include one of `others`. All
 * ranks get the same value, and warn about each entry that their machine lacks.
 */
export function subnetsOf(addresses: readonly string[], others: readonly string[]): string {
  const isIn = (subnet: string) => (address: string) => covers(parseAddressRange(subnet)!, address, undefined)
  // Open MPI's mask for 32 bits overflows.
  const subnets = Array.from({ length: 24 }, (_, wider) => `${addresses[0]}/${31 - wider}`)
  const common = subnets.find((subnet) => addresses.every(isIn(subnet)))
  return common && !others.some(isIn(common)) ? common : addresses.map((address) => `${address}/31`).join(',')
}

/**
 * Makes MPI_Init fail in the tasks of a step that was not recognised as an MPI program, each of which could otherwise form
 * a world of its own. Open MPI has no such component, and MPICH cannot use the descriptor.
 */
export const MPI_GUARD: Variables = { OMPI_MCA_pml: 'start this program with mpirun or srun --mpi=pmix', PMI_FD: 1_023 }
