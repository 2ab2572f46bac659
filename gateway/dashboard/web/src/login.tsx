import { useState } from "preact/hooks";
import { type Failure, logIn } from "./api";
import { Notice } from "./ui";

export function Login(props: { message: string; onLogin: () => void }) {
  const [error, setError] = useState("");
  const submit = (event: Event) => {
    event.preventDefault();
    const token = String(new FormData(event.currentTarget as HTMLFormElement).get("token")).trim();
    logIn({ token }).then(props.onLogin, (failure: Failure) => setError(failure.message));
  };
  return (
    <form class="card login" onSubmit={submit}>
      <img src="icon.svg" alt="" width="36" height="36" />
      <h1>Log in to yr</h1>
      {(error || props.message) && <Notice tone="busy">{error || props.message}</Notice>}
      <p>Run this on a node of the cluster, and open the link that it prints:</p>
      <pre>yr dashboard</pre>
      <label for="token">Or paste a token</label>
      <input id="token" name="token" type="password" autocomplete="off" required />
      <button type="submit" class="primary">
        Log in
      </button>
    </form>
  );
}
