// What the user may do. button() disables an action that lacks its right, and gives the reason.
import {query} from './api.js'
import {use} from './view.js'

const EVERY_MS = 10000

export const useRights = (resource, name) => use('rights?' + query({resource, name}), EVERY_MS)

// Returns `run`, or the reason why the user may not. Without a name, the right on any resource of the kind will do.
// Until the rights are known, the action stays enabled: the node checks it in any case.
export function needs(operation, resource, name, run) {
  const {data} = useRights(resource, name)
  const where = resource === 'cluster' ? 'the cluster' : name ? `${resource} "${name}"` : `a ${resource}`
  return !data || data.operations.includes(operation) ? run : {denied: `You need the permission "${operation}" on ${where}.`}
}
export const needsOnCluster = (operation, run) => needs(operation, 'cluster', '', run)
// An empty list then does not mean that there is nothing.
export const seesOnlySome = () => needsOnCluster('alter', null)?.denied
