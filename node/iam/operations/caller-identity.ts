/** GetCallerIdentity, the STS operation that every authenticated caller may use. */
import { callerArn, callerId } from '../authorization.ts';
import { operation } from '../operation.ts';

export const callerIdentity = operation({
  name: 'GetCallerIdentity',
  subject: 'anything',
  parameters: {},
  run: (_input, context) => {
    return { result: { Arn: callerArn(context), UserId: callerId(context), Account: context.account } };
  },
});
