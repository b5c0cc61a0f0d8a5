/** Guards tests that add bridges, routes or firewall rules against running in the network of the machine. */

/** Set by the test runner for a job that has a network namespace of its own. */
export const OWN_NETWORK = 'OPENLAKE_OWN_NETWORK';

export function requireOwnNetwork(): void {
  if (process.env[OWN_NETWORK] === undefined)
    throw new Error('This test changes its network, so it needs one of its own: run it with npm test -- NAME');
}
