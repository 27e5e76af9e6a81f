import type { Variables } from './shell-text.ts'

/** The programs that mpirun starts with srun, one on each node. They use none of the cores of a step. */
export const MPI_DAEMONS = /(^|\/)(orted|prted|hydra_pmi_proxy|hydra_bstrap_proxy|pmi_proxy)$/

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
 * Makes MPI_Init fail in the tasks of a step that was not recognised as an MPI program, each of which could otherwise form
 * a world of its own. Open MPI has no such component, and MPICH cannot use the descriptor.
 */
export const MPI_GUARD: Variables = { OMPI_MCA_pml: 'start this program with mpirun or srun --mpi=pmix', PMI_FD: 1_023 }
