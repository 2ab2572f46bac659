"""What a working_dir leaves out."""

from pathlib import Path

from . import ray


def test_the_ignore_files_of_subfolders_count(strict, tmp_path):
    rules = {"app[1]/.gitignore": "*.key\n!public.key\n/local\ncache/\n", "env/.rayignore": "*\n"}
    kept = {"top.key", "local", "app[1]/public.key", "app[1]/deep/local", "app1/other.key"}
    ignored = {"app[1]/a.key", "app[1]/deep/b.key", "app[1]/local", "app[1]/deep/cache/c", "env/lib/d"}
    for name in *rules, *kept, *ignored:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(rules.get(name, "text"))

    present = ray.remote(lambda: {name for name in kept | ignored if Path(name).exists()})
    with ray.init("local", num_cpus=1, include_dashboard=False, runtime_env={"working_dir": str(tmp_path)}):
        assert ray.get(present.remote()) == kept
