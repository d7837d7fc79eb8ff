"""A copy of a running machine: its disk as it is now, on the same switch."""

import contextlib
import os
import shutil

from expect import run


@contextlib.contextmanager
def copy_of(lab, first, address, configured):
    """Yields a node that has not been started. Its network interface has @address, and its files name @configured."""
    duplicate = type(first)(lab, "copy", 0, first.witness)
    lab.plug_in(duplicate.namespace, duplicate.name, address)
    try:
        duplicate.name = first.name
        duplicate.configure()
        with open(first.conf, encoding="ascii") as file:
            text = file.read().replace(first.dir, duplicate.dir).replace(first.run_dir, duplicate.run_dir)
        with open(duplicate.conf, "w", encoding="ascii") as file:
            file.write(text.replace(first.address, configured))
        for source, target in (first.dir + "/lib", duplicate.dir + "/lib"), (first.data_dir, duplicate.data_dir):
            shutil.rmtree(target, ignore_errors=True)
            run("cp", "-a", source, target, check=False)  # files come and go
        # All machines of a lab share their process numbers.
        for name in os.listdir(duplicate.data_dir):
            if name.endswith(".pid"):
                os.unlink(os.path.join(duplicate.data_dir, name))
        yield duplicate
    except BaseException:
        if os.path.exists(duplicate.log_path):
            print("---- the end of the log of the copy\n" + "\n".join(duplicate.log().split("\n")[-60:]))
        raise
    finally:
        duplicate.crash()
        run("ip", "-n", lab.switch, "link", "del", "pcopy", check=False)
        run("ip", "netns", "del", duplicate.namespace, check=False)
        for folder in duplicate.dir, duplicate.run_dir:
            shutil.rmtree(folder, ignore_errors=True)


def duplicates(node):
    """The texts of the problems about two machines with one identity."""
    problems = (node.ctl_json("status") or {}).get("problem_details", [])
    return [problem["text"] for problem in problems if problem["code"] == "member_duplicated"]
